// NestJS on Fastify, whose requests are not those of node:http.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Body, Controller, Module, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import { ConcordatModule, Joins } from "concordat-sdk/nestjs";

test("NestJS on Fastify serves ordinary requests, and says that it cannot join", async (t) => {
  @Controller()
  class Orders {
    @Post("plain")
    plain(@Body("id") id: string) {
      return id;
    }
    @Post("listed")
    @Joins()
    listed(@Body("id") id: string) {
      return id;
    }
  }
  @Module({ imports: [ConcordatModule.forRootAsync({ useFactory: () => ({ name: "shop" }) })], controllers: [Orders] })
  class Shop {}
  const app = await NestFactory.create(Shop, new FastifyAdapter(), { logger: false, abortOnError: false });
  t.after(() => app.close());
  await app.listen(0, "127.0.0.1");
  const post = async (path: string, more = {}) => {
    const headers = { "Content-Type": "application/json", ...more };
    const response = await fetch(`${await app.getUrl()}/${path}`, { method: "POST", headers, body: '{"id": "a"}' });
    return `${response.status} ${await response.text()}`;
  };
  assert.deepEqual([await post("plain"), await post("listed")], ["201 a", "201 a"]);
  assert.match(await post("listed", { "Concordat-Transaction": "order-17" }), /^400 .*only on Express/);
});
