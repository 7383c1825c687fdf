// A service that publishes payments as Avro events, and books them.
import 'reflect-metadata';
import { BadRequestException, Body, Controller, Inject, Module, type OnModuleInit, Post } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientKafka, ClientsModule, EventPattern, Payload } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { kafkaOptions } from './kafka.js';
import { Schemas } from './schemas.js';

const KAFKA = Symbol('KAFKA');
const TOPIC = 'payments';
const SCHEMA = {
  type: 'record',
  name: 'Payment',
  namespace: 'shop',
  fields: [
    { name: 'payer', type: 'string' },
    { name: 'cents', type: 'long' },
  ],
};

interface Payment {
  payer: string;
  cents: number;
}

@Controller('payments')
class PaymentsController implements OnModuleInit {
  private schemaId = 0;

  constructor(
    @Inject(KAFKA) private readonly kafka: ClientKafka,
    private readonly schemas: Schemas,
  ) {}

  async onModuleInit(): Promise<void> {
    this.schemaId = await this.schemas.register(TOPIC, SCHEMA);
    await this.kafka.connect();
  }

  @Post()
  async pay(@Body() { payer, cents }: Record<string, unknown> = {}): Promise<void> {
    if (typeof payer !== 'string' || !Number.isSafeInteger(cents)) {
      throw new BadRequestException('payer must be a string, and cents an integer');
    }
    const value = await this.schemas.encode(this.schemaId, { payer, cents });
    await lastValueFrom(this.kafka.emit(TOPIC, { key: payer, value }));
  }

  @EventPattern<string>(TOPIC)
  book(@Payload(Schemas) payment: Payment): void {
    console.log(`booked ${payment.cents} cents from ${payment.payer}`);
  }
}

const kafka = kafkaOptions('payments');

@Module({
  imports: [ClientsModule.register([{ name: KAFKA, ...kafka, options: { ...kafka.options, producerOnlyMode: true } }])],
  controllers: [PaymentsController],
  providers: [Schemas],
})
class PaymentsModule {}

const app = await NestFactory.create(PaymentsModule, { logger: ['error'] });
app.connectMicroservice(kafka);
app.enableShutdownHooks();
await app.startAllMicroservices();
await app.listen(process.env.PORT ?? 3001, '127.0.0.1');
console.log(`payments ready at ${await app.getUrl()}`);
