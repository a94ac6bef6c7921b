// The operation that reports how much work the fleet finishes without human intervention.
import { z } from 'zod';
import { gives } from '../../base/validation/named-schemas.js';
import { autonomy } from '../../modules/automation/autonomy/contract.js';
import { readAutonomy } from '../../modules/automation/autonomy/read.js';
import { KEPT_DAYS } from '../../modules/automation/autonomy/store.js';
import { storeQuery } from './operation.js';

export const showAutonomy = storeQuery({
  id: 'showAutonomy',
  path: 'GET /api/v1/autonomy',
  command: 'autonomy',
  role: 'viewer',
  summary: 'The share of tasks and runs that finished without human intervention',
  description: `By capability, by the label \`workflow_type\` of runs, and by day. An API process counts them and keeps the numbers for ${KEPT_DAYS} days. Tasks that ended while no API was running are missing.`,
  input: z.strictObject({
    days: z.coerce.number().int().min(1).max(KEPT_DAYS).default(7).meta({
      description: 'The number of days to report, including today.',
    }),
  }),
  output: gives('Autonomy', autonomy),
  answer: 'The overall share, and the share per capability and workflow type.',
  run: async ({ autonomy: store, now }, { days }) => readAutonomy(store, await now(), days),
});

export const operations = [showAutonomy];
