/** Decides between the sign-in form and the dashboard. */
import { useLayoutEffect, useState } from "preact/hooks";
import { signIn } from "./api.js";
import { Shell } from "./shell.js";
import { SignIn } from "./sign-in.js";

type Access =
  | { readonly kind: "unknown" }
  /** The server has not refused yet. */
  | { readonly kind: "assumed"; readonly linkFailure?: string }
  | { readonly kind: "signed-out"; readonly reason: string; readonly linkFailure: string };

/** Returns the token of a link, and removes it from the address bar and the browser's history. */
function takeToken(): string | undefined {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (token !== null) history.replaceState(null, "", location.pathname + location.search);
  return token ?? undefined;
}

export function App() {
  const [access, setAccess] = useState<Access>({ kind: "unknown" });
  useLayoutEffect(() => {
    const signInWith = (token: string) => {
      setAccess({ kind: "unknown" });
      signIn(token).then(
        () => setAccess({ kind: "assumed" }),
        // A link that was used is no obstacle to a browser that has a session.
        (error: Error) => setAccess({ kind: "assumed", linkFailure: error.message }),
      );
    };
    const token = takeToken();
    if (token) signInWith(token);
    else setAccess({ kind: "assumed" });
    // A link that is pasted into an open tab does not load the page again.
    addEventListener("hashchange", () => {
      const pasted = takeToken();
      if (pasted) signInWith(pasted);
    });
  }, []);
  switch (access.kind) {
    case "unknown":
      return null;
    case "signed-out":
      return <SignIn {...access} onSignedIn={() => setAccess({ kind: "assumed" })} />;
    case "assumed":
      return (
        <Shell
          onSignedOut={(reason, hadSession) =>
            setAccess({ kind: "signed-out", reason, linkFailure: hadSession ? "" : (access.linkFailure ?? "") })
          }
        />
      );
  }
}
