// The caller of operations that the CLI runs. The journal records the local user as the actor.
import type { Client } from '../../../app/client/client.js';
import { currentActor } from '../../../core/journal/actor.js';
import type { Caller } from '../../operations/operation.js';

export function cliCaller(client: Client): Caller {
  return { client, actor: currentActor(client.instance.config) };
}
