// What the parts of the route share while they serve one authorized request.
import type { Client } from '../../../app/client/client.js';
import type { Hidden } from '../../ai/web/parts.js';
import type { ChatDeps } from '../conversations/ports.js';
import type { ConversationName } from '../conversations/store.js';
import type { ChatAccess } from './access.js';

export interface Visit {
  readonly client: Client;
  readonly deps: ChatDeps;
  readonly conversation: ConversationName;
  readonly access: ChatAccess;
  readonly hide: readonly Hidden[];
  readonly retentionMs: number;
  /** Identifies the page, if it follows the conversation. */
  readonly tab: string | undefined;
}
