/** A project as people write them: a built server with a route, a port, uploads, a mounted file, `.env` and PostgreSQL. */
import { composeFile, type Files, loaded, PORT, type Project } from "./project.js";

const DOCKERFILE = `FROM node:1
WORKDIR /app
ENV NODE_ENV=production
COPY package.json .
RUN echo "dependencies are installed"
COPY server.js .
RUN mkdir -p /app/uploads
EXPOSE ${PORT}
CMD ["node", "server.js"]
`;

/** It needs the images `node:1` and `postgres:15`. */
export function wholeShop({ labels }: Project): Files {
  const web = {
    build: ".",
    env_file: ".env",
    ports: [`8123:${PORT}`],
    volumes: ["uploads:/app/uploads", "./settings.json:/app/settings.json:ro"],
    depends_on: { db: { condition: "service_healthy" } },
    deploy: { labels },
  };
  const db = {
    ...loaded("postgres:15"),
    environment: { POSTGRES_PASSWORD: "$DB_PASSWORD" },
    volumes: ["rows:/var/lib/postgresql/data"],
    healthcheck: { test: "pg_isready -h 127.0.0.1 -U postgres", interval: "1s", start_period: "120s" },
  };
  return {
    ...composeFile({ web, db }, { volumes: { uploads: {}, rows: {} } }),
    Dockerfile: DOCKERFILE,
    ".env": "DB_PASSWORD=secret\n",
    "package.json": "{}",
    "settings.json": "{}",
    "server.js": `process.on("SIGTERM", () => process.exit(0));
require("node:http").createServer((_, response) => response.end("shop")).listen(${PORT});`,
  };
}
