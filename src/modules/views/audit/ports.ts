// What the audit needs from the process. app/ supplies it.

import type { CoreInstance, CorePorts } from '../../../core/instance.js';
import type { WorkflowAudit } from './deps.js';
import type { AuditStore } from './store.js';

export interface AuditHost extends CoreInstance {
  readonly ports: CorePorts & { readonly audits: AuditStore };
  workflowAudit(): WorkflowAudit;
}
