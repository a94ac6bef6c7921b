// Stores on an embedded server, for tests of the code above them.
import type { Redis } from 'ioredis';
import type { Client } from '../../src/app/client/client.js';
import { type MemoryPorts, MemoryWorld } from '../../src/app/memory-stores.js';
import type { Stores } from '../../src/app/stores.js';
import { EmbeddedConnection } from '../../src/base/redis/embedded/connection.js';
import { EmbeddedServer } from '../../src/base/redis/embedded/server.js';
import { type Clock, systemClock } from '../../src/base/time/clock.js';
import { StoredData } from '../../src/interfaces/testing/stored-data.js';

/** A connection to a new server. */
export const embeddedRedis = (clock: Clock = systemClock): Redis =>
  new EmbeddedConnection(new EmbeddedServer(clock, Math.random));

/** The stores of another process in the world. */
export const storesOf = (world: MemoryWorld): Stores => world.connect().stores;

/** The stores of a new world. */
export const newStores = (clock?: Clock, retentionMs?: number): Stores =>
  storesOf(new MemoryWorld({ clock, retentionMs }));

export const worldOf = (client: Client): MemoryWorld => (client.instance.ports as MemoryPorts).world;

export const dataOf = (client: Client): StoredData => new StoredData(worldOf(client));

/** Deletes every key that begins with `start`, as if the store had lost them. */
export function loseKeys({ server }: Pick<MemoryWorld, 'server'>, start: string): void {
  for (const key of server.keyspace.keys()) if (key.startsWith(start)) server.keyspace.delete(key);
}

/** Fails every command and script, until the returned function is called. */
export function takeStoreDown({ server }: MemoryWorld): () => void {
  const fail = (): never => {
    throw new Error('the server is down');
  };
  const spies = [jest.spyOn(server, 'execute'), jest.spyOn(server, 'evaluate')];
  for (const spy of spies) spy.mockImplementation(fail);
  return () => {
    for (const spy of spies) spy.mockRestore();
  };
}

/** The store with some methods replaced. Spreading it would lose those of its class. */
export function withMethods<Store extends object>(store: Store, methods: Partial<Store>): Store {
  return new Proxy(store, {
    get(target, name) {
      if (Object.hasOwn(methods, name)) return Reflect.get(methods, name);
      const member = Reflect.get(target, name);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}

/** Edits the text of the scripts that the world runs from now on. */
export function editScripts({ server }: Pick<MemoryWorld, 'server'>, from: string, to: string): void {
  const evaluate = server.evaluate.bind(server);
  const edited = new Map<string, string>();
  server.evaluate = ({ path, source }, args) => {
    if (!edited.has(source)) edited.set(source, source.replaceAll(from, to));
    return evaluate({ path, source: edited.get(source)! }, args);
  };
}

/** From now on, scripts publish these notices where nobody listens. `channel`: its name, up to any argument. */
export const loseNotices = (world: Pick<MemoryWorld, 'server' | 'keys'>, channel: string): void =>
  editScripts(world, `PREFIX .. '${channel.slice(world.keys.prefix.length)}'`, "PREFIX .. ':unheard'");
