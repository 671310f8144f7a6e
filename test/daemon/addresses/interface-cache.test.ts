/** Tests that the host's interfaces are listed again when an address changes, and not for the links of tasks. */
import { addAddress, addLink, deleteAddress, RouteSocket, setLink } from "../../../native-bindings/index.js";
import { inNewNetworkNamespace } from "../../../native-bindings/thread-namespace.js";
import { InterfaceCache } from "../../../src/daemon/addresses/interface-cache.js";
import { hostInterfaces } from "../../../src/daemon/addresses/interfaces.js";
import { kernelTest } from "../../kernel/kernel-test.js";

kernelTest(
  "a change of a link with an address refreshes the cache; changes of other links do not",
  { needs: [] },
  (t) => {
    inNewNetworkNamespace(() => {
      using socket = RouteSocket.open();
      using followed = new InterfaceCache();
      const newLink = (name: string, index: number) => addLink({ kind: "bridge", name, index });
      socket.execute(newLink("eth0", 10));
      socket.execute(setLink({ index: 10 }, { up: true }));
      const first = followed.read();
      t.deepEqual(first, hostInterfaces());
      t.is(followed.read(), first);
      socket.execute(newLink("task0", 11));
      socket.execute(setLink({ index: 11 }, { up: true }));
      t.is(followed.read(), first, "it has no address, or one for its own link alone");

      const changes = [
        addAddress({ linkIndex: 10, address: "10.0.0.1", prefixLength: 24 }),
        addAddress({ linkIndex: 10, address: "10.0.0.2", prefixLength: 24 }),
        setLink({ index: 10 }, { mtu: 1400 }),
        setLink({ index: 10 }, { up: false }),
        deleteAddress({ linkIndex: 10, address: "10.0.0.1", prefixLength: 24 }),
      ];
      for (const change of changes) {
        const before = followed.read();
        socket.execute(change);
        t.true(followed.hasChanged, change.describe());
        const now = followed.read();
        t.not(now, before, change.describe());
        t.deepEqual(now, hostInterfaces(), change.describe());
        t.is(followed.read(), now);
      }
      socket.execute(setLink({ index: 10 }, { up: true }));
      const last = followed.read();
      socket.execute(setLink({ index: 10 }, { group: 7 }));
      t.is(followed.read(), last, "nothing that is listed has changed");
    });
  },
);
