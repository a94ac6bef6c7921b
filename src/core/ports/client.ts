// The SDK client, as the runtime sees it. A handler receives the whole client, so its type is the one thing that the
// runtime imports from outside the core.
import type { Client } from '../../app/client/client.js';
import type { CoreInstance } from '../instance.js';

export type { Client };

/** The part that the workflow engine uses. */
export interface EngineClient extends Pick<Client, 'cancel' | 'handoffs' | 'identity' | 'locks'> {
  /** @internal */
  readonly instance: CoreInstance;
  /** @internal */
  readonly direct: Pick<Client, 'submit'>;
  /** @internal */
  readonly callerContext: Client['callerContext'];
}
