// The tables of all features in Muster's own database, for `muster access apply --postgres`.

import type { Feature } from '../base/postgres/tables.js';
import { JOURNAL_TABLES } from '../core/journal/postgres-store.js';
import { CHARGE_TABLES } from '../core/policies/costs/postgres-store.js';
import { WORKFLOW_TABLES } from '../core/workflows/histories/postgres-store.js';
import { CONVERSATION_TABLES } from '../integrations/chat/conversations/postgres-store.js';
import { GRAPH_TABLES } from '../integrations/langgraph/graphs/postgres-store.js';
import { ARCHIVE_TABLES } from '../modules/storage/archive/postgres-store.js';
import { CONFIGURATION_TABLES } from '../modules/storage/configuration/comparer.js';
import { INSTALLATION_TABLES } from '../modules/storage/recovery/database.js';

export const ALL_TABLES: readonly Feature[] = [
  INSTALLATION_TABLES,
  CONFIGURATION_TABLES,
  JOURNAL_TABLES,
  CHARGE_TABLES,
  WORKFLOW_TABLES,
  GRAPH_TABLES,
  CONVERSATION_TABLES,
  ARCHIVE_TABLES,
];
