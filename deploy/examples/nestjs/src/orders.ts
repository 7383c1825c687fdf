// The topics and messages that the gateway and the worker share.

/** Request/reply: an Order is answered with a PricedOrder on the topic `orders.price.reply`. */
export const PRICE_ORDER = 'orders.price';
/** Event: a PricedOrder was accepted. */
export const ORDER_PLACED = 'orders.placed';

export interface Order {
  item: string;
  quantity: number;
}

export interface PricedOrder extends Order {
  totalCents: number;
}

/** The worker's reply to an order that it cannot price. */
export interface Rejection {
  rejected: string;
}
