/** Walkthroughs of the guides about Docker's tools and Docker's swarms. */
import { createService, DAEMON_FLAGS, type Walkthrough } from "../walkthrough.js";

const addUser = (name: string) => `id ${name} || useradd --create-home --password '*' --groups docker ${name}`;

export const DOCKER: Walkthrough = {
  managers: 1,
  steps: [
    { at: "stack deploy", before: `echo '{version: "3.8", services: {web: {image: nginx}}}' >blog.yml` },
    { at: "docker node ls", before: "docker context use default", status: 1, after: "docker context use swarm" },
    { at: "tswarm-manager anna", before: addUser("anna"), check: { "anna@host1": "tsctl node ls" } },
    { at: "tswarm-manager deploy", before: addUser("deploy") },
    { at: "ssh://deploy", on: "laptop" },
    { at: "context use", check: { laptop: "DOCKER_HOST=ssh://deploy@host1 /usr/bin/docker node ls" } },
    {
      at: "traefik:",
      file: "traefik.yml",
      after: "tsctl stack deploy --verify 1s -c traefik.yml edge",
      check: "tsctl exec edge_traefik.1 curl -f --unix-socket /var/run/docker.sock http://docker/services",
    },
    {
      at: "IMAGE",
      fill: { IMAGE: "nginx curl -fso /dev/null --unix-socket /var/run/docker.sock http://docker/nodes" },
    },
    {
      at: "attachable: true",
      file: "network.yml",
      after: "tsctl stack deploy --verify 1s -c blog.yml -c network.yml open",
      check: "docker run --rm --network open_default alpine wget -qO- http://web",
    },
    {
      at: "volume rm",
      before: `${createService("db", "--mount source=db-data,target=/data --image nginx")}; tsctl service scale db=0`,
      status: 1,
    },
    { at: "system prune", check: "docker volume inspect db-data" },
    { at: "TSWARMD_FLAGS", file: DAEMON_FLAGS.file },
    { at: "context create", fill: { "192.0.2.7": "192.168.99.11" } },
    { at: "--revoke", check: { laptop: "! docker --context shop service ls" } },
  ],
};

/** Docker needs IPVS for virtual IPs, which the kernel may lack. */
const CREATE = "docker service create --quiet --no-resolve-image --endpoint-mode dnsrr";
const INIT = "docker swarm init --advertise-addr eth0";
const join = (role: string) =>
  `systemctl start tswarmd; docker swarm join --token $(cat ${role}-token.txt) 192.168.99.11`;
const TOKEN = [["join token:", "cat manager-token.txt"]] as const;

export const MIGRATE: Walkthrough = {
  managers: 0,
  steps: [
    { at: "npm run demo", skip: { reason: "it installs packages on this machine", test: undefined } },
    {
      at: "apt install",
      before: {
        host1: `dpkg --purge tswarm; cp /mnt/tswarm.deb tswarm_1.deb; ${INIT}
          for role in manager worker; do docker swarm join-token -q $role >$role-token.txt; done`,
        host2: join("manager"),
        host3: join("manager"),
        host4: join("worker"),
      },
      after: `${CREATE} --name shop_db --mount source=data,target=/data --constraint node.role==worker nginx
        ${CREATE} --name cache --mount source=cache,target=/data nginx`,
    },
    { at: "scope=per-node", fill: { SERVICE: "cache" } },
    {
      at: "--this-host",
      before: {
        host4: "iptables-nft -I DOCKER-USER ! -s 192.168.99.12 -o docker_gwbridge -p tcp --dport 8081 -j DROP",
      },
      // Without IPVS, Docker opens no published port. test/interop-kernel/firewall.test.ts has the guide's case.
      shown: "run these commands in this order: iptables-nft -I DOCKER-USER",
      after: { host4: "iptables-nft -D DOCKER-USER 1" },
    },
    { at: "migrate host", answers: TOKEN },
    { at: "--token-file", on: "host2" },
    { at: "export DOCKER_HOST", on: "laptop" },
    { at: "docker-context", on: "host2" },
    { at: "context use", on: "host2", check: { host2: "docker node ls" } },
    { at: "# shows the step", on: "host3" },
    { at: "# continues", on: "host3" },
    { at: "# or returns", on: "host3" },
    { at: "service ps", fill: { SERVICE: "shop_db" } },
    { at: "migrate back", on: "host2" },
    { at: "rm -r", before: `docker swarm leave --force; ${INIT}; tsctl migrate host --yes` },
  ],
};
