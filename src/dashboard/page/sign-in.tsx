import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { signIn } from "./api.js";
import { Logo } from "./components/icon.js";
import { Failure } from "./components/message.js";
import { capital } from "./format.js";

interface SignInProps {
  /** Why the server wants a sign-in, and how to get a token. */
  readonly reason: string;
  readonly linkFailure: string;
  onSignedIn(): void;
}

export function SignIn({ reason, linkFailure, onSignedIn }: SignInProps) {
  const [failure, setFailure] = useState(linkFailure);
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    document.title = "Sign in · tswarm";
    input.current?.focus();
  }, []);
  const submit = (event: Event) => {
    event.preventDefault();
    // A whole link is as good as its token.
    const token = input.current!.value.trim().replace(/^.*#token=/, "");
    signIn(token).then(onSignedIn, (error: Error) => setFailure(error.message));
  };
  return (
    <main class="sign-in">
      <form class="card" onSubmit={submit}>
        <Logo />
        <h1>Sign in to tswarm</h1>
        <p class="muted">{capital(reason)}</p>
        {failure && <Failure text={failure} />}
        <label class="field">
          Token
          <input ref={input} type="password" name="token" autocomplete="current-password" required />
        </label>
        <button type="submit" class="button primary">
          Sign in
        </button>
      </form>
    </main>
  );
}
