// A bank in NestJS with TypeORM. It takes part in transfers, and starts them. bank_main.ts runs it.
import {
  Body,
  ConflictException,
  Controller,
  Get,
  Injectable,
  Module,
  type OnModuleInit,
  Param,
  Put,
} from "@nestjs/common";
import { HealthCheck, HealthCheckService, TerminusModule } from "@nestjs/terminus";
import { InjectRepository, TypeOrmModule } from "@nestjs/typeorm";
import { Aborted, Client, Participants, Refused, currentBranch, schemaSql } from "concordat-sdk";
import { ConcordatHealthIndicator, ConcordatModule } from "concordat-sdk/nestjs";
import { TypeOrmStore, initializeWithRecovery } from "concordat-sdk/typeorm";
import {
  Column,
  DataSource,
  Entity,
  type EntityManager,
  type MigrationInterface,
  PrimaryColumn,
  type QueryRunner,
  Repository,
} from "typeorm";
import { z } from "zod";

@Entity()
export class Account {
  @PrimaryColumn("text") id!: string;
  @Column("integer") balance!: number;
}

export class Concordat1767225600000 implements MigrationInterface {
  async up(runner: QueryRunner) {
    await runner.query(schemaSql());
  }
  async down() {} // the tables hold promises to other services
}

export class Accounts1767225600001 implements MigrationInterface {
  async up(runner: QueryRunner) {
    await runner.query("CREATE TABLE account (id text PRIMARY KEY, balance integer NOT NULL)");
  }
  async down(runner: QueryRunner) {
    await runner.query("DROP TABLE account");
  }
}

const Posting = z.object({ account: z.string(), amount: z.int() });
type Posting = z.infer<typeof Posting>;

@Injectable()
export class Ledger implements OnModuleInit {
  constructor(
    @InjectRepository(Account) private readonly accounts: Repository<Account>,
    private readonly participants: Participants<EntityManager>,
  ) {}

  onModuleInit() {
    this.participants
      .on("bank", { payload: Posting }, (_, posting) => this.book(posting))
      .undo("bank", { payload: Posting }, (_, posting) => this.book({ ...posting, amount: -posting.amount }));
  }

  async book(posting: Posting) {
    const lock = { mode: "pessimistic_write" } as const;
    const account = await this.accounts.findOne({ where: { id: posting.account }, lock });
    if (!account) throw new Refused("no such account");
    account.balance += posting.amount;
    if (account.balance < 0) throw new Refused("insufficient funds");
    await this.accounts.save(account);
    await currentBranch().publish("postings", posting, { key: account.id });
    return { balance: account.balance };
  }
}

@Controller("transfers")
export class Transfers {
  constructor(private readonly transactions: Client) {}

  @Put(":id")
  async transfer(@Param("id") id: string, @Body() { from, to, amount }: { from: string; to: string; amount: number }) {
    const branches = [
      { participant: "bank", payload: { account: from, amount: -amount } },
      { participant: "bank", payload: { account: to, amount } },
    ];
    try {
      const { completed } = await this.transactions.submit(id, { branches, conflictRetries: 3 });
      return { completed };
    } catch (error) {
      throw error instanceof Aborted ? new ConflictException(error.message) : error;
    }
  }
}

@Controller("readyz")
export class Readiness {
  constructor(
    private readonly health: HealthCheckService,
    private readonly concordat: ConcordatHealthIndicator,
  ) {}

  @Get()
  @HealthCheck()
  check() {
    return this.health.check([() => this.concordat.isHealthy()]);
  }
}

@Module({
  imports: [
    TypeOrmModule.forRootAsync({
      useFactory: () => ({
        type: "postgres",
        url: process.env.DATABASE_URL!,
        poolSize: 10,
        entities: [Account],
        migrations: [Concordat1767225600000, Accounts1767225600001],
        migrationsRun: true,
        migrationsTransactionMode: "each",
      }),
      dataSourceFactory: (options) =>
        initializeWithRecovery(new DataSource(options!), { token: process.env.CONCORDAT_TOKEN }),
    }),
    ConcordatModule.forRootAsync({
      inject: [DataSource],
      useFactory: (dataSource: DataSource) => ({
        store: new TypeOrmStore(dataSource),
        coordinators: process.env.CONCORDAT_COORDINATORS?.split(","),
        url: process.env.SERVICE_URL,
        secretFile: process.env.CONCORDAT_SECRET_FILE,
        token: process.env.CONCORDAT_TOKEN,
        batches: true,
      }),
    }),
    TypeOrmModule.forFeature([Account]),
    TerminusModule,
  ],
  controllers: [Transfers, Readiness],
  providers: [Ledger],
})
export class BankModule {}
