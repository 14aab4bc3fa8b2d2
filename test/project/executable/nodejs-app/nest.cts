import { Injectable, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { defineTasks, startNode } from "vouch";
import * as postgres from "vouch/postgres";

@Injectable()
class Worker {
  onApplicationBootstrap(): Promise<void> {
    return require("../scene.cjs")({ defineTasks, startNode }, postgres);
  }
}

@Module({ providers: [Worker] })
class WorkerModule {}

void NestFactory.createApplicationContext(WorkerModule).then((app) => app.close());
