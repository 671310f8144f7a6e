FROM node:22
WORKDIR /app
COPY node_modules node_modules
COPY shop.mjs version ./
