// Each store as an application would set it up, with the actions of tests/scenes/README.md in its own idiom.
import { PrismaMariaDb } from "@prisma/adapter-mariadb";
import { PrismaPg } from "@prisma/adapter-pg";
import type { Isolation, Store } from "concordat-sdk";
import { DrizzleMysqlStore, DrizzleStore } from "concordat-sdk/drizzle";
import { KnexStore } from "concordat-sdk/knex";
import { Mysql2Store } from "concordat-sdk/mysql2";
import { PgStore } from "concordat-sdk/pg";
import { PostgresStore } from "concordat-sdk/postgres";
import { PrismaStore } from "concordat-sdk/prisma";
import { SequelizeStore } from "concordat-sdk/sequelize";
import { TypeOrmStore } from "concordat-sdk/typeorm";
import { sql } from "drizzle-orm";
import { mysqlTable, varchar } from "drizzle-orm/mysql-core";
import { drizzle as drizzleOnMysql } from "drizzle-orm/mysql2";
import { drizzle } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import knexOf from "knex";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import postgres from "postgres";
import { DataTypes, Sequelize } from "sequelize";
import { DataSource, EntitySchema, type QueryRunner } from "typeorm";
import { PrismaClient } from "./generated/client.js";
import { PrismaClient as MysqlClient } from "./generated/mysql/client.js";

type Task = () => PromiseLike<unknown>;
type Body<Tx> = (tx: Tx) => Promise<unknown>;

export interface Application<Tx = any> {
  store: Store<Tx>;
  /** The pool or client, if its queries need ambient() to follow the transaction. */
  root?: object;
  /** What `sql` takes outside a transaction, if there is no `root`. */
  manager?: unknown;
  /** Runs a transaction on the result of ambient(). Default: withTransaction() */
  block?(db: any, level: Isolation | undefined, task: Body<Tx>): PromiseLike<unknown>;
  /** Runs a transaction on another connection. Default: `block` */
  second?(level: Isolation | null, task: Body<Tx>): PromiseLike<unknown>;
  /** Default: `nested` */
  savepoint?(tx: Tx, task: Body<Tx>): PromiseLike<unknown>;
  /** Default: `sql` */
  read?(tx: Tx, query: string): PromiseLike<unknown>;
  /** Runs a statement that commits by itself. Default: through the pool of a second store */
  bypass?(statement: string): PromiseLike<unknown>;
  /** Runs a statement through the application's pool. */
  pooled(statement: string): PromiseLike<unknown>;
  sql(tx: Tx, statement: string): PromiseLike<unknown>;
  insert(tx: Tx, id: string): PromiseLike<unknown>;
  /** Runs the task in a savepoint. */
  nested?(tx: Tx, task: (tx: Tx) => Promise<unknown>): PromiseLike<unknown>;
  /** Runs an ordinary transaction, without the library. */
  ordinary?(task: (tx: Tx) => Promise<unknown>): PromiseLike<unknown>;
  commit?(tx: Tx): unknown;
  rollback?(tx: Tx): unknown;
  hooks?(tx: Tx, afterCommit: Task, afterRollback: Task): void;
  beforeCommit?(tx: Tx, task: Task): void;
  save?(id: string): Promise<unknown>;
  stale?(tx: Tx, id: string): Promise<unknown>;
  connect?(): Promise<unknown>;
  close(): Promise<unknown>;
}

const POOL = 6;
const WAIT = 8000;
/** Prisma itself waits 2 s for a connection, and gives a transaction 5 s. */
export const transactionOptions = { maxWait: 9000, timeout: 60_000 };
const WITHOUT_TLS = { allowPublicKeyRetrieval: true };
const URL_OPTIONS = "allowPublicKeyRetrieval=true&connectTimeout=60000"; // the driver mariadb waits only a second
const application = <Tx>(members: Application<Tx>): Application => members;
const raiseVersion = (id: string) => `UPDATE item SET version = version + 1 WHERE id = '${id}'`;
const settings = (url: string) => ({ connectionString: url, max: POOL, connectionTimeoutMillis: WAIT });

const kindOf = (url: string) => (url.startsWith("postgres") ? "postgres" : (url.split(":")[0] as "mysql" | "mariadb"));

/** Sends a statement, runs the task, and sends one of two endings. */
async function between(client: any, [begin, commit, rollback]: string[], task: Body<any>) {
  await client.query(begin);
  try {
    const result = await task(client);
    await client.query(commit);
    return result;
  } catch (error) {
    await client.query(rollback);
    throw error;
  }
}

const bySavepoint = (client: unknown, task: Body<any>) =>
  between(client, ["SAVEPOINT a", "RELEASE SAVEPOINT a", "ROLLBACK TO SAVEPOINT a"], task);

function onMysql2(uri: string) {
  const pool = createPool({ uri, connectionLimit: POOL, ...WITHOUT_TLS });
  return application({
    store: new Mysql2Store(pool),
    root: pool,
    pooled: (statement) => pool.query(statement),
    sql: (connection, statement) => connection.query(statement),
    insert: (connection, id) => connection.execute("INSERT INTO item (id) VALUES (?)", [id]),
    async second(level, task) {
      const connection = await pool.getConnection();
      if (level) await connection.query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
      return between(connection, ["BEGIN", "COMMIT", "ROLLBACK"], task).finally(() => connection.release());
    },
    savepoint: bySavepoint,
    commit: (connection) => connection.commit(),
    rollback: (connection) => connection.rollback(),
    close: () => pool.end(),
  });
}

function onDrizzleMysql(uri: string) {
  const item = mysqlTable("item", { id: varchar({ length: 100 }).primaryKey() });
  const db = drizzleOnMysql({
    connection: { uri, connectionLimit: POOL, ...WITHOUT_TLS },
    schema: { item },
    mode: "default",
  });
  return application({
    store: new DrizzleMysqlStore(db),
    root: db,
    insert: (tx, id) => tx.insert(item).values({ id }),
    ...drizzleActions(db),
    close: () => db.$client.promise().end(),
  });
}

const drizzleActions = (db: any): Omit<Application, "store" | "insert" | "close"> => ({
  pooled: (statement) => db.execute(sql.raw(statement)),
  sql: (tx, statement) => tx.execute(sql.raw(statement)),
  nested: (tx, task) => tx.transaction(task),
  ordinary: (task) => db.transaction(task),
  block: (db, isolationLevel, task) => db.transaction(task, isolationLevel && { isolationLevel }),
  rollback: (tx) => tx.rollback(),
});

// The pool uses its connections in turn, and pings one that has been idle for half a second. On a busy machine that is
// each of them, which would change the count of round trips.
export function prismaOnMysql(url: string, options = `connectionLimit=${POOL}&minDelayValidation=60000`) {
  const adapter = new PrismaMariaDb(`${url}?${options}&${URL_OPTIONS}`);
  return new MysqlClient({ adapter, transactionOptions });
}

function onPg(url: string) {
  const pool = new Pool(settings(url));
  return application({
    store: new PgStore(pool),
    root: pool,
    pooled: (statement) => pool.query(statement),
    sql: (client, statement) => client.query(statement),
    insert: (client, id) => client.query("INSERT INTO item (id) VALUES ($1)", [id]),
    async second(level, task) {
      const [client, begin] = [await pool.connect(), level ? `BEGIN ISOLATION LEVEL ${level}` : "BEGIN"];
      return between(client, [begin, "COMMIT", "ROLLBACK"], task).finally(() => client.release());
    },
    savepoint: bySavepoint,
    close: () => pool.end(),
  });
}

function onDrizzle(url: string) {
  const item = pgTable("item", { id: text().primaryKey() });
  const db = drizzle({ connection: settings(url), schema: { item } });
  return application({
    store: new DrizzleStore(db),
    root: db,
    insert: (tx, id) => tx.insert(item).values({ id }),
    ...drizzleActions(db),
    close: () => db.$client.end(),
  });
}

const PRISMA_LEVELS = {
  "read committed": "ReadCommitted",
  "repeatable read": "RepeatableRead",
  serializable: "Serializable",
};

function onPrisma(url: string) {
  const prisma =
    kindOf(url) === "postgres"
      ? new PrismaClient({ adapter: new PrismaPg(settings(url)), transactionOptions })
      : (prismaOnMysql(url) as unknown as PrismaClient);
  return application({
    store: new PrismaStore(prisma, { timeout: 60_000 }),
    root: prisma,
    connect: () => prisma.$connect(), // loads the query compiler, which would count as a wait for the pool
    pooled: (statement) => prisma.$executeRawUnsafe(statement),
    sql: (tx, statement) => tx.$executeRawUnsafe(statement),
    insert: (tx, id) => tx.item.create({ data: { id } }),
    nested: (tx: any, task) => tx.$transaction(task),
    ordinary: (task) => prisma.$transaction(task),
    block: (db, level, task) => db.$transaction(task, level && { isolationLevel: PRISMA_LEVELS[level] }),
    read: (tx, query) => tx.$queryRawUnsafe(query),
    close: () => prisma.$disconnect(),
  });
}

function onTypeOrm(url: string) {
  const Item = new EntitySchema<{ id: string; quantity: number; version: number }>({
    name: "item",
    columns: {
      id: { type: "text", primary: true },
      quantity: { type: "int" },
      version: { type: "int", version: true },
    },
  });
  const source = new DataSource({
    type: kindOf(url) as "postgres",
    url,
    poolSize: POOL,
    connectTimeoutMS: WAIT,
    entities: [Item],
    extra: WITHOUT_TLS,
  });
  const add = (runner: QueryRunner, event: string, task: Task) => (runner.data[event] ??= []).push(task);
  const subscriber =
    (event: string) =>
    async ({ queryRunner }: { queryRunner: QueryRunner }) => {
      for (const task of queryRunner.data[event] ?? []) await task();
    };
  return application({
    store: new TypeOrmStore(source),
    async connect() {
      await source.initialize();
      source.subscribers.push({
        afterInsert({ entity }) {
          if (entity?.id?.endsWith("-bad")) throw new Error("the subscriber rejects the item");
        },
        beforeTransactionCommit: subscriber("before"),
        afterTransactionCommit: subscriber("commit"),
        afterTransactionRollback: subscriber("rollback"),
      });
    },
    pooled: (statement) => source.query(statement),
    sql: (manager, statement) => manager.query(statement),
    insert: (manager, id) => manager.insert(Item, { id }),
    nested: (_, task) => source.transaction(task),
    ordinary: (task) => source.transaction(task),
    save: (id) => source.manager.save(Item, { id, quantity: 0 }),
    manager: source.manager,
    block: (_, level, task) =>
      level ? source.transaction(level.toUpperCase() as "SERIALIZABLE", task) : source.transaction(task),
    savepoint: (manager, task) => manager.transaction(task),
    commit: (manager) => manager.queryRunner!.commitTransaction(),
    rollback: (manager) => manager.queryRunner!.rollbackTransaction(),
    hooks({ queryRunner }, afterCommit, afterRollback) {
      add(queryRunner!, "commit", afterCommit);
      add(queryRunner!, "rollback", afterRollback);
    },
    beforeCommit: ({ queryRunner }, task) => void add(queryRunner!, "before", task),
    async stale(manager, id) {
      const { version } = await manager.findOneByOrFail(Item, { id });
      await manager.query(raiseVersion(id));
      await manager.findOne(Item, { where: { id }, lock: { mode: "optimistic", version } });
    },
    close: () => source.destroy(),
  });
}

function onSequelize(url: string) {
  const sequelize = new Sequelize(url, {
    logging: false,
    dialectOptions: { ...WITHOUT_TLS, connectTimeout: 60_000 },
    pool: { max: POOL, acquire: WAIT },
  });
  const Item = sequelize.define(
    "item",
    { id: { type: DataTypes.TEXT, primaryKey: true }, quantity: { type: DataTypes.INTEGER, defaultValue: 0 } },
    { tableName: "item", timestamps: false, version: true },
  );
  return application({
    store: new SequelizeStore(sequelize),
    pooled: (statement) => sequelize.query(statement),
    // With version 3 of the driver mariadb, Sequelize reads rows only if the query has a type.
    sql: (transaction, statement) =>
      sequelize.query(statement, { transaction, type: statement.startsWith("SELECT") ? "SELECT" : "RAW" }),
    insert: (transaction, id) => Item.create({ id }, { transaction }),
    nested: (_, task) => sequelize.transaction(task),
    ordinary: (task) => sequelize.transaction(task),
    block: (_, level, task) => sequelize.transaction(level ? { isolationLevel: level.toUpperCase() as any } : {}, task),
    savepoint: (transaction, task) => sequelize.transaction({ transaction }, task),
    bypass: (statement) => sequelize.query(statement, { transaction: null }),
    commit: (transaction) => transaction.commit(),
    rollback: (transaction) => transaction.rollback(),
    hooks: (transaction, afterCommit) => transaction.afterCommit(async () => void (await afterCommit())),
    async stale(_, id) {
      const item = await Item.findByPk(id);
      await sequelize.query(raiseVersion(id));
      await item!.update({ quantity: 1 });
    },
    close: () => sequelize.close(),
  });
}

function onKnex(url: string) {
  const log = { warn() {} };
  const knex = knexOf({
    client: { postgres: "pg", mysql: "mysql2", mariadb: "mariadb" }[kindOf(url)],
    connection: kindOf(url) === "postgres" ? url : `${url}?${URL_OPTIONS}`,
    pool: { min: 0, max: POOL },
    acquireConnectionTimeout: WAIT,
    log,
  });
  return application({
    store: new KnexStore(knex),
    root: knex,
    pooled: (statement) => knex.raw(statement),
    sql: (trx, statement) => trx.raw(statement),
    insert: (trx, id) => trx("item").insert({ id }),
    nested: (trx, task) => trx.transaction(task),
    ordinary: (task) => knex.transaction(task),
    block: (db, isolationLevel, task) => db.transaction(task, { isolationLevel }),
    commit: (trx) => trx.commit(),
    rollback: (trx) => trx.rollback(),
    hooks: (trx, afterCommit, afterRollback) => void trx.executionPromise.then(afterCommit, afterRollback),
    close: () => knex.destroy(),
  });
}

function onPostgres(url: string) {
  // The driver pipelines on a busy connection. The scenes count on a connection for each request.
  const pool = postgres(url, { max: POOL, max_pipeline: 1, onnotice() {} } as object);
  return application({
    store: new PostgresStore(pool),
    root: pool,
    pooled: (statement) => pool.unsafe(statement),
    sql: (tx, statement) => tx.unsafe(statement),
    insert: (tx, id) => tx`INSERT INTO item ${tx({ id })}`,
    nested: (tx, task) => tx.savepoint(task),
    ordinary: (task) => pool.begin(task),
    block: (db, level, task) => (level ? db.begin(`isolation level ${level}`, task) : db.begin(task)),
    bypass: (statement) => pool.unsafe(statement),
    rollback: (tx) => (tx as any).rollback?.() ?? tx`ROLLBACK`, // version 3 lacks the method
    close: () => pool.end(),
  });
}

export const APPLICATIONS: Record<string, (url: string) => Application> = {
  pg: onPg,
  drizzle: onDrizzle,
  prisma: onPrisma,
  typeorm: onTypeOrm,
  sequelize: onSequelize,
  knex: onKnex,
  postgres: onPostgres,
};

/** For MySQL and MariaDB. */
export const MYSQL_APPLICATIONS: typeof APPLICATIONS = {
  mysql2: onMysql2,
  drizzle: onDrizzleMysql,
  prisma: onPrisma,
  typeorm: onTypeOrm,
  sequelize: onSequelize,
  knex: onKnex,
};
