// The delay ladder on RabbitMQ.

import { world } from '../../support/world.js';
import { testLadder } from './delay-ladder.suite.js';

testLadder('RabbitMQ', async () => {
  // No manager, because it would declare a queue for parked messages.
  const w = await world();
  return { bus: w.client.instance.ports.bus, prefix: w.prefix, close: () => w.close() };
});
