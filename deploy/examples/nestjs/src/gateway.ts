// An HTTP service that asks the worker for an order's price and then publishes the order.
import 'reflect-metadata';
import {
  BadRequestException,
  Body,
  Controller,
  GatewayTimeoutException,
  Inject,
  Module,
  type OnModuleInit,
  Post,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientKafka, ClientsModule } from '@nestjs/microservices';
import { lastValueFrom, throwError, timeout } from 'rxjs';
import { kafkaOptions } from './kafka.js';
import { ORDER_PLACED, PRICE_ORDER } from './orders.js';
import type { Order, PricedOrder, Rejection } from './orders.js';

const KAFKA = Symbol('KAFKA');
const REPLY_TIMEOUT_MS = 20_000;

function parseOrder({ item, quantity }: Record<string, unknown> = {}): Order {
  if (typeof item !== 'string') {
    throw new BadRequestException('item must be a string');
  }
  if (typeof quantity !== 'number' || !Number.isSafeInteger(quantity) || quantity < 1) {
    throw new BadRequestException('quantity must be a positive integer');
  }
  return { item, quantity };
}

@Controller('orders')
class OrdersController implements OnModuleInit {
  constructor(@Inject(KAFKA) private readonly kafka: ClientKafka) {}

  async onModuleInit(): Promise<void> {
    this.kafka.subscribeToResponseOf(PRICE_ORDER);
    await this.kafka.connect();
  }

  @Post()
  async place(@Body() body?: Record<string, unknown>): Promise<PricedOrder> {
    const noReply = () => throwError(() => new GatewayTimeoutException('no worker replied'));
    const reply = await lastValueFrom(
      this.kafka
        .send<PricedOrder | Rejection, Order>(PRICE_ORDER, parseOrder(body))
        .pipe(timeout({ first: REPLY_TIMEOUT_MS, with: noReply })),
    );
    if ('rejected' in reply) {
      throw new BadRequestException(reply.rejected);
    }
    // Respond only after the cluster has acknowledged the event.
    await lastValueFrom(this.kafka.emit(ORDER_PLACED, { key: reply.item, value: reply }));
    return reply;
  }
}

@Module({
  imports: [ClientsModule.register([{ name: KAFKA, ...kafkaOptions('orders-gateway') }])],
  controllers: [OrdersController],
})
class GatewayModule {}

const app = await NestFactory.create(GatewayModule, { logger: ['error'] });
app.enableShutdownHooks();
await app.listen(process.env.PORT ?? 3000, '127.0.0.1');
console.log(`gateway ready at ${await app.getUrl()}`);
