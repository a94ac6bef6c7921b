// client.costs(): the usage that handlers reported, summed by task, step, capability, model, label or day.
import { z } from 'zod';
import { type PointInTime, plainTimes } from '../../../base/time/temporal.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../instance.js';
import { type CostReport, costQuery } from './contract.js';
import { readCosts } from './read.js';
import { dayOf } from './rules.js';

export interface CostQuery {
  /** Default: 'capability'. 'task' needs `root`. */
  readonly by?: 'task' | 'step' | 'capability' | 'model' | 'tenant' | 'day' | `label:${string}`;
  /** Only the tree of this task or run. Any member of the tree will do. */
  readonly root?: { readonly id: string } | string;
  /** Only tasks with all these labels. null matches any value. */
  readonly label?: Readonly<Record<string, string | null>>;
  /** Only tasks of this tenant. */
  readonly tenant?: string;
  /** The first day in UTC, such as '2026-01-31'. Default: 29 days before `to`; with `root`, the beginning. */
  readonly from?: PointInTime | string;
  /** The last day in UTC. Default: today. */
  readonly to?: PointInTime | string;
  /** The maximum number of groups. Default: 100. */
  readonly limit?: number;
}

const clientQuery = costQuery.extend({ label: z.record(z.string(), z.string().nullable()).default({}) });

const toDay = (day: Date | string | undefined): unknown =>
  day instanceof Date && !Number.isNaN(day.getTime()) ? dayOf(day.getTime()) : day;

export async function queryCosts({ ports }: CoreInstance, asked: CostQuery): Promise<CostReport> {
  const { root, from, to, ...rest } = plainTimes(asked);
  const given = { ...rest, root: typeof root === 'object' ? root?.id : root, from: toDay(from), to: toDay(to) };
  const { label, ...query } = validate(clientQuery, given, 'The query');
  return readCosts(ports, query, label, ports.clock.now());
}
