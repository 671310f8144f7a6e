/** Debian's nginx and php-fpm as images, and a project in which the route belongs to an nginx that never changes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { makeImage } from "../../../scripts/fabric/image.js";
import { BUILD } from "../../../scripts/fabric/programs.js";
import { program } from "../application/images.js";
import { composeFile, type Files, loaded, PORT, type Project } from "./project.js";

export const PHP_FPM = "php-fpm --nodaemonize --fpm-config /etc/php-fpm.conf";

const FPM_CONFIG = `[global]
error_log = /proc/self/fd/2
[www]
user = nobody
listen = 9000
pm = static
pm.max_children = 2
catch_workers_output = yes
php_flag[display_errors] = off
php_flag[log_errors] = on
`;

/** @param http further directives, outside the server's block */
export function nginxConfig(server: string, http = ""): string {
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path nginx;`);
  const all = `access_log off; ${folders.join(" ")} ${http} server { ${server} }`;
  return `daemon off; master_process off; events {} http { ${all} }`;
}

/** Returns the directives of a server whose pages all come from the php-fpm at a host. */
export function toPhp(host: string): string {
  const parameters = "fastcgi_param SCRIPT_FILENAME /app/index.php; fastcgi_param REQUEST_METHOD $request_method;";
  return `listen ${PORT}; location / { ${parameters} fastcgi_pass ${host}:9000; }`;
}

/** Returns `nginx:1`, which reads /nginx.conf, and `php:1`, which also has nginx. */
export function nginxAndPhpImages(): Buffer {
  const nginx = {
    ...program("/usr/sbin/nginx", join(BUILD, "nginx/usr/sbin/nginx")),
    "/bin/serve": '#!/bin/sh\nexec /usr/sbin/nginx -e stderr -p /tmp -g "pid /tmp/nginx.pid;" -c /nginx.conf\n',
  };
  const php = {
    ...program("/bin/php-fpm", join(BUILD, "php8.2-fpm/usr/sbin/php-fpm8.2")),
    "/etc/php-fpm.conf": FPM_CONFIG,
    "/usr/share/zoneinfo/UTC": readFileSync("/usr/share/zoneinfo/UTC"),
  };
  return makeImage(
    { tags: ["nginx:1"], files: nginx, config: { Cmd: ["serve"] } },
    { tags: ["php:1"], files: { ...nginx, ...php }, config: { Cmd: PHP_FPM.split(" ") } },
  );
}

export interface PhpVersion {
  /** The statements of its only page. */
  readonly code: string;
  /** How long it takes until php-fpm listens. */
  readonly startSeconds?: number;
  /** Further directives of the front's `http` block. */
  readonly http?: string;
}

export function phpBehindNginx({ labels }: Project, { code, startSeconds = 0, http }: PhpVersion): Files {
  const front = {
    ...loaded("nginx:1"),
    volumes: ["./nginx.conf:/nginx.conf:ro"],
    depends_on: ["app"],
    deploy: { labels },
  };
  return {
    ...composeFile({ front, app: { build: "app" } }),
    "nginx.conf": nginxConfig(toPhp("app"), http),
    "app/Dockerfile": `FROM php:1\nCOPY index.php /app/\nCMD sleep ${startSeconds}; exec ${PHP_FPM}\n`,
    "app/index.php": `<?php ${code}\n`,
  };
}
