// The caller of operations that the CLI runs. The journal records the local user as the actor.
import type { Client } from '../../../app/client/client.js';
import { currentActor } from '../../../core/journal/actor.js';
import { type Caller, type Operation, perform, type StoreQuery } from '../../operations/operation.js';
import { withClient, withStores } from './connections.js';

export function cliCaller(client: Client, idempotencyKey?: string): Caller {
  return { client, actor: currentActor(client.instance.config), idempotencyKey };
}

/** Connects to the servers that the operation needs, performs it, and disconnects. */
export function invoke<In, Out>(operation: Operation<In, Out> | StoreQuery<In, Out>, given: NoInfer<In>): Promise<Out> {
  if (operation.needs === 'stores') return withStores((stores) => operation.run(stores, given));
  return withClient((client) => perform(operation, cliCaller(client), given));
}
