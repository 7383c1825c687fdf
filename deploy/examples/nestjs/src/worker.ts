// A microservice that prices orders (request/reply) and ships them (events).
import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, Payload } from '@nestjs/microservices';
import { kafkaOptions } from './kafka.js';
import { ORDER_PLACED, PRICE_ORDER } from './orders.js';
import type { Order, PricedOrder, Rejection } from './orders.js';

const PRICES_CENTS = new Map([
  ['coffee', 350],
  ['tea', 280],
]);

@Controller()
class OrdersHandler {
  @MessagePattern<string>(PRICE_ORDER)
  price(@Payload() order: Order): PricedOrder | Rejection {
    const cents = PRICES_CENTS.get(order.item);
    if (cents === undefined) {
      return { rejected: `unknown item: ${order.item}` };
    }
    return { ...order, totalCents: cents * order.quantity };
  }

  @EventPattern<string>(ORDER_PLACED)
  ship(@Payload() order: PricedOrder): void {
    console.log(`shipping ${order.quantity} x ${order.item} for ${order.totalCents} cents`);
  }
}

@Module({ controllers: [OrdersHandler] })
class WorkerModule {}

const app = await NestFactory.createMicroservice(WorkerModule, {
  ...kafkaOptions('orders-worker'),
  logger: ['error'],
});
app.enableShutdownHooks();
await app.listen();
console.log('worker ready');
