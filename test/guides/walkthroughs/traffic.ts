/** Walkthroughs of the guides about networks and the HTTPS proxy. */

import { ADD, ADD_AND_DEPLOY, addTo, deployLabel, OPEN_SHOP } from "../shop.js";
import { below, createService, type Scripts, type Step, type Walkthrough } from "../walkthrough.js";

export const BLOCK_TUNNELS = "iptables-nft -A INPUT -i eth0 -p udp --dport 4789 -j DROP";

/** Takes a host out of its cluster, and gives it a WireGuard interface with the name, addresses and MTU of Tailscale's. */
const vpn = (own: number, peer: number) => `tsctl leave --force
  for key in 1.key 2.key; do [ -e $key ] || wg genkey >$key; done
  mkdir -p /dev/net; [ -e /dev/net/tun ] || mknod /dev/net/tun c 10 200
  systemd-run --service-type=forking wireguard-go tailscale0
  wg set tailscale0 listen-port 41641 private-key ${own}.key \
    peer $(wg pubkey <${peer}.key) endpoint 192.168.99.1${peer}:41641 allowed-ips 100.64.0.${peer}
  ip address add 100.64.0.${own}/10 dev tailscale0; ip link set tailscale0 mtu 1280 up`;
const END_VPN = "tsctl leave --force; ip link delete tailscale0";
/** Its database listens where no other task can reach it. */
const DEAF_SHOP = JSON.stringify({
  name: "shop",
  services: {
    web: { image: "nginx:1.27" },
    db: { image: "nginx:1.27", command: "httpd -f -p 127.0.0.1:5432", stop_grace_period: "1s" },
  },
});

export const NETWORKING: Walkthrough = {
  managers: 1,
  workers: 1,
  on: "laptop",
  steps: [
    { at: "8080:8080", before: OPEN_SHOP, ...ADD_AND_DEPLOY },
    {
      at: "net inspect",
      // This cluster has no HTTPS proxy for the shop's route.
      before: "tsctl service update --label-rm tswarm.http.host --label-rm tswarm.http.port shop_web",
      repeat: true,
    },
    {
      at: "127.0.0.1:5432",
      ...ADD_AND_DEPLOY,
      check: { host1: "pg_isready --host 127.0.0.1 && ! pg_isready --host 192.168.99.11" },
    },
    { at: "drain-timeout", ...ADD_AND_DEPLOY },
    { at: "--encrypted pay", before: deployLabel("web", "tswarm.load-balancer.prefer: same-node") },
    { at: "network rm", repeat: true },
    {
      at: "tsctl up",
      // The kernel may lack IPsec.
      before: "tsctl network rm ingress; tsctl network create --ingress ingress",
      check: "curl -f host2:8080",
    },
    {
      at: "tsctl init",
      before: { laptop: "tsctl down", host2: vpn(2, 1), host1: vpn(1, 2) },
      after: { host1: "tsctl join-token -q worker >token" },
    },
    { at: "tsctl join", fill: { "SWMTKN-1-…": "$(cat token)" }, check: "tsctl node ls | grep 'Ready.*100.64.0.2'" },
    {
      at: "net check shop_web db",
      before: {
        host2: END_VPN,
        host1: `${END_VPN}; tsctl init --advertise-addr eth0; tsctl join-token -q worker >token
          until tsctl node ls | grep 'Ready.*docker'; do sleep 1; done; echo '${DEAF_SHOP}' | tsctl up --accept-defaults -f -`,
      },
      status: 1,
      repeat: true,
      after: "tsctl service rm shop_web shop_db",
    },
    {
      at: "net check",
      before: {
        host3: `systemctl start tswarmd; tsctl join --token-file token 192.168.99.11:2377; ${BLOCK_TUNNELS}`,
      },
      status: 1,
      repeat: true,
      after: { host3: "iptables-nft -I INPUT -s 192.168.99.11 -p udp --dport 4789 -j ACCEPT" },
      check: "tsctl net check",
    },
    { at: "tsctl doctor", on: "host1" },
  ],
};

const IDLE = "--network back -- sleep infinity";
const CALLS_WEB = "tsctl exec worker wget -qO- http://web:8080";

export const LARGER_NETWORKS: Walkthrough = {
  managers: 1,
  on: "laptop",
  steps: [
    { at: "network inspect", before: OPEN_SHOP },
    { at: "shop_large", ...ADD },
    { at: "tsctl up", before: addTo("web", 'ports: ["8080:8080"]'), check: `${CALLS_WEB} && curl -f host1:8080` },
    { at: "rm shop_default", repeat: true },
    {
      at: "back2",
      before: `tsctl network create --subnet 10.9.0.0/29 back
        ${createService("api", IDLE)}; ${createService("cache", IDLE)}`,
    },
    { at: "network rm back", repeat: true, check: "tsctl net inspect back2 | grep '4 of 4093 addresses'" },
    { at: "network rm ingress", repeat: true },
    { at: "tsctl up", check: "curl -f host1:8080 && tsctl network inspect ingress | grep '5 of 65533 addresses'" },
  ],
};

const SHOP = "https://shop.example.com";
const OWN_WIKI = "--cacert fullchain.pem https://wiki.apps.internal";
const CLOSED_PORT = "INPUT -p tcp --dport 80 -j REJECT --reject-with tcp-reset";

export const INGRESS: Walkthrough = {
  managers: 1,
  workers: 1,
  on: "laptop",
  steps: [
    { at: "apt install", on: "host1", before: OPEN_SHOP },
    { at: "deploy:", ...ADD_AND_DEPLOY },
    { at: "ingress ls", repeat: true, check: `curl -f ${SHOP}` },
    { at: "whoami", ...ADD_AND_DEPLOY, check: `curl -f ${SHOP}/api/cart` },
    {
      at: "tsctl why",
      // The guide's name has its certificate by now.
      fill: { "shop.example.com": "www.example.com" },
      before: {
        host1: `iptables-nft -A ${CLOSED_PORT}
          ${createService("www", "--image nginx --http-host www.example.com --http-port 80")}`,
      },
      repeat: true,
      after: { host1: `iptables-nft -D ${CLOSED_PORT}; tsctl service rm www` },
    },
    {
      at: "ingress logs",
      before: `curl ${SHOP}/cart; curl --request 'NO METHOD' http://shop.example.com`,
      interruptAt: "GET",
    },
    {
      at: "tsctl up",
      before: `${addTo("web.deploy", "update_config: { order: start-first }")}; sed -i s/8080/9000/ Dockerfile`,
      interruptAt: "9000/tcp",
      after: `curl -f ${SHOP}; sed -i s/9000/8080/ Dockerfile; tsctl up`,
    },
    {
      at: "# compose.override.yaml",
      before: "mkdir -p ../shop-next; sed s/Hello/Greetings/ Dockerfile >../shop-next/Dockerfile",
      file: "compose.override.yaml",
    },
    { at: "ingress ls", repeat: true, check: `curl -f ${SHOP} | grep Greetings` },
    { at: "rm compose.override.yaml", before: "mv ../shop-next/Dockerfile ." },
    {
      at: "--remove-orphans",
      after: deployLabel("web", "tswarm.load-balancer.algorithm: source-hash"),
      check: `curl -f ${SHOP} | grep Greetings && ! tsctl service ls | grep canary`,
    },
    { at: "token.txt", before: "echo token-of-the-guide-with-forty-characters >token.txt" },
    { at: "--dns-provider", check: `curl -v ${SHOP} 2>&1 | grep -F '*.example.com'` },
    { at: "wiki:", ...ADD_AND_DEPLOY },
    { at: "curl --cacert", repeat: true },
    {
      at: "fullchain.pem",
      before: `openssl req -x509 -newkey rsa:2048 -nodes -keyout privkey.pem -out fullchain.pem -subj /CN=wiki \
        -addext subjectAltName=DNS:wiki.apps.internal`,
      after: deployLabel("wiki", "tswarm.http.certificate: secret:wiki-2027"),
      check: `curl -f ${OWN_WIKI}`,
    },
    {
      at: "send-proxy-v2",
      skip: { reason: "no machine is a load balancer", test: "agent/ingress/haproxy/load-balancer" },
    },
  ],
};

/** Adds an example's labels to a service of the shop. */
function labels(at: string, check: Scripts, service = "web"): Step {
  return { at, ...ADD_AND_DEPLOY, complete: below(`services.${service}.deploy.labels`), check };
}

const TRAEFIK_FILES = {
  "blog.yml": {
    services: {
      blog: {
        image: "blog:1",
        deploy: {
          labels: [
            "traefik.enable=true",
            "traefik.http.routers.blog.rule=Host(`blog.$DOMAIN`)",
            "traefik.http.routers.admin.rule=Host(`blog.$DOMAIN`) && PathPrefix(`/admin`)",
            "traefik.http.routers.admin.middlewares=office@file",
            "traefik.http.services.blog.loadbalancer.server.port=8000",
          ],
        },
      },
    },
  },
  "traefik.yml": {
    services: {
      traefik: {
        image: "traefik:v3",
        command: ["--entrypoints.websecure.address=:443", "--entrypoints.websecure.http.tls.certresolver=le"],
        ports: ["443:443"],
      },
    },
  },
  "dynamic.yml": { http: { middlewares: { office: { ipAllowList: { sourceRange: ["192.0.2.0/24"] } } } } },
};

const WIKI = "https://wiki.example.com";
const needsPassword = (site: string) => `curl -i ${site} | grep 'HTTP.* 401'; curl -f -u ann:secret ${site}`;
const isRefused = (path: string) => `curl -i ${SHOP}${path} | grep 'HTTP.* 403'`;

export const ROUTES: Walkthrough = {
  ...INGRESS,
  continues: "ingress#Sites and certificates",
  steps: [
    {
      before: "echo 'CMD httpd -p 9000 -h /www && exec httpd -f -p 8080 -h /www' >>Dockerfile",
      ...labels("strip-prefix", `curl -f ${SHOP}/reports/index.html ${SHOP}/api/cart --fail-early`),
    },
    labels("redirect", `curl -I https://www.example.com/a | grep ${SHOP}/a`),
    labels("path-match", `curl -I ${SHOP}/help | grep -i 'location: .*/help/'; curl -I ${SHOP}/help/ | grep 404`),
    {
      before: { host3: "docker run --detach --publish 5000:80 nginx" },
      fill: { "192.168.1.10": "192.168.99.13" },
      ...labels("upstream", "curl -f https://nas.example.com | grep nginx"),
    },
    {
      at: "htpasswd",
      answers: [
        ["New password", "echo secret"],
        ["Re-type", "echo secret"],
      ],
    },
    labels("basic-auth", needsPassword(OWN_WIKI), "wiki"),
    labels("Authorization", needsPassword(OWN_WIKI), "wiki"),
    {
      at: "forward-auth",
      file: "login.yaml",
      after: "tsctl up -f login.yaml",
      check: `${needsPassword(WIKI)}; curl -f ${WIKI}/hooks`,
    },
    labels("rate-limit", { host1: `curl -i --connect-to ::127.0.0.1: ${SHOP}/admin | grep 'HTTP.* 403'` }),
    labels("deny", `${isRefused("/metrics")}; ${isRefused("/staff")}; curl -f ${SHOP}`),
    labels("hsts", `curl -I ${SHOP} | grep -i 'x-frame-options: DENY'`),
    { at: "set staff", after: deployLabel("wiki", "tswarm.http.policy: staff"), check: needsPassword(OWN_WIKI) },
    {
      at: "ingress convert",
      before: Object.entries(TRAEFIK_FILES)
        .map(([name, content]) => `cat >${name} <<'END'\n${JSON.stringify(content)}\nEND`)
        .join("\n"),
    },
    { at: "not converted", printedBy: "tsctl ingress convert -c blog.yml", status: 1 },
    {
      at: "rm traefik",
      before: `tsctl ingress disable --force; ${createService("traefik", "-p 80:80 --image traefik:v3")}`,
    },
    { at: "ingress enable", check: `curl -f ${SHOP}` },
  ],
};
