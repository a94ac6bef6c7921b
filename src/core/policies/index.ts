// The policies that have a part in TypeScript, in the order in which the kernel runs it. all-hooks.lua lists their scripts.

import type { Policies } from '../queue/policy.js';
import { backlogPolicy } from './backlog/policy.js';
import { breakersPolicy } from './breakers/policy.js';
import { budgetsPolicy } from './budgets/policy.js';
import { limitsPolicy } from './limits/policy.js';
import { locksPolicy } from './locks/policy.js';
import { releasesPolicy } from './releases/policy.js';

export const POLICIES: Policies = [
  breakersPolicy,
  limitsPolicy,
  locksPolicy,
  releasesPolicy,
  // Before the budgets, so that a full cap leaves no budget behind.
  backlogPolicy,
  budgetsPolicy,
];
