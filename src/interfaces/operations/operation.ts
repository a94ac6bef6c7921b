// Operations whose caller has the whole client. definition.ts has the part that does not depend on the client.
import type { Client } from '../../app/client/client.js';
import type { BaseCaller, Definition, Given, Input, OperationFor, Params } from './definition.js';

export { checked, isAgent, perform, type StoreQuery, storeQuery, unlessAgent } from './definition.js';

export interface Caller extends BaseCaller {
  readonly client: Client;
}

export type Operation<In = never, Out = unknown> = OperationFor<Caller, In, Out>;

/** Declares an operation. The types of its functions follow from its schemas. */
export function operation<Out, P extends Params = undefined, I extends Input = undefined>(
  definition: Definition<P, I, Out, Caller>,
): Operation<Given<P, I>, Out> {
  return { ...definition, needs: 'client' };
}
