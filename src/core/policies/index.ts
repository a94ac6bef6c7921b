// The policies, in the order in which the kernel runs them. An earlier one decides first whether a task may start.

import type { Policy } from '../queue/policy.js';
import { backlogPolicy } from './backlog/policy.js';
import { breakersPolicy } from './breakers/policy.js';
import { budgetsPolicy } from './budgets/policy.js';
import { limitsPolicy } from './limits/policy.js';
import { locksPolicy } from './locks/policy.js';
import { releasesPolicy } from './releases/policy.js';
import { routingPolicy } from './routing/policy.js';
import { suspectsPolicy } from './suspects/policy.js';

export const POLICIES: readonly Policy[] = [
  breakersPolicy,
  routingPolicy,
  suspectsPolicy,
  limitsPolicy,
  locksPolicy,
  releasesPolicy,
  // Before the budgets, so that a full cap leaves no budget behind.
  backlogPolicy,
  budgetsPolicy,
];
