// An in-memory message broker for tests, simulations and processes without servers. It has the guarantees and errors of
// RabbitMQ, and passes the same conformance tests. Messages are delivered on the next clock tick, never inside a
// caller's publish or ack.

import { NotSupported } from '../../errors/errors.js';
import { randomName } from '../../time/clock.js';
import type { Bus } from '../port.js';
import { MemoryBus } from './bus.js';
import { MemoryServer } from './server.js';

export class MemoryBroker extends MemoryServer<MemoryBus> {
  /** Opens a connection. */
  connect(name = `memory-${randomName(6)}`): Bus {
    const handle = new MemoryBus(this, name);
    this.handles.add(handle);
    return handle;
  }

  /** Simulates the death of the process with this connection: its later calls have no effect. */
  kill(bus: Bus): void {
    this.#handleOf(bus).die();
  }

  /** Cuts a connection. It reconnects on the next clock tick. */
  cut(bus: Bus): void {
    this.#handleOf(bus).lose('the connection was cut');
  }

  /** Cuts a connection until reconnect(), like a network failure. */
  disconnect(bus: Bus): void {
    const handle = this.#handleOf(bus);
    handle.isDisconnected = true;
    if (handle.state !== 'connecting') handle.lose('the broker cannot be reached');
  }

  reconnect(bus: Bus): void {
    const handle = this.#handleOf(bus);
    handle.isDisconnected = false;
    handle.reconnect();
  }

  /** Simulates a RabbitMQ memory alarm: publishers are blocked, and consumers continue. */
  block(why = 'low on memory'): void {
    this.blockedBy = why;
    for (const handle of this.handles) handle.brokerBlocks(why);
  }

  unblock(): void {
    this.blockedBy = undefined;
    for (const handle of this.handles) handle.brokerUnblocks();
  }

  #handleOf(bus: Bus): MemoryBus {
    if (bus instanceof MemoryBus && this.handles.has(bus)) return bus;
    throw NotSupported('That bus is not connected to this broker', 'Use a bus returned by connect()');
  }
}
