// What the methods of A2A need to serve one caller.
import type { Instance } from '../../../app/instance.js';
import type { Guest } from '../../../modules/tenancy/exposure/guest.js';

export interface HandlerDeps {
  readonly instance: Instance;
  readonly guest: Guest;
  readonly capability: string;
  /** The JSON-RPC endpoint. */
  readonly url: string;
  /** Counts the request as a stream, or throws OVERLOADED. The signal aborts when the request must end. */
  readonly admit: () => AbortSignal;
}
