// The Redis implementation of store.ts.

import { hash } from 'node:crypto';
import { batchedOn } from '../../../base/redis/in-process.js';
import { type Argument, loadReader, loadScript, type Reply } from '../../../base/redis/script.js';
import { type Building, type GrantReply, grant, type Released, readyTasks, releasedTasks } from '../task/answers.js';
import { BATCH, type TaskConnection } from '../task/connection.js';
import { indexNames } from '../task/run-indexes.js';
import type { SettleAnswer } from '../task/store-types.js';
import { markJson } from '../task/untrusted/rules.js';
import { addSettlement } from './settlement.js';
import type { AttemptStore, CachedAnswer, ClaimAnswer, ClaimRequest, Settlement } from './store.js';

const FOLDER = 'core/queue/attempt';
const scripts = {
  claim: loadScript(FOLDER, 'claim'),
  settle: loadScript(FOLDER, 'settle'),
  resumeCached: loadScript(FOLDER, 'resume-cached'),
  progress: loadScript(FOLDER, 'progress'),
  relabel: loadScript(FOLDER, 'relabel'),
  addToolError: loadScript(FOLDER, 'add-tool-error'),
  markUntrusted: loadScript('core/queue/task/untrusted', 'mark-untrusted'),
  resetFailureCount: loadScript(FOLDER, 'reset-failure-count'),
  extend: loadScript(FOLDER, 'extend'),
  isStopping: loadReader(FOLDER, 'read-stopping'),
  rescue: loadScript(FOLDER, 'rescue'),
};

export function redisAttempts({ redis, execute }: TaskConnection) {
  async function claimBatch(items: readonly ClaimRequest[]): Promise<ClaimAnswer[]> {
    const args: Argument[] = [];
    for (const claim of items) {
      const { id, holder, redelivered, deaths = '', attempt = '', copy = '', priority = '' } = claim;
      args.push(id, holder, redelivered ? 1 : 0, deaths, attempt, copy, priority);
      args.push(claim.nonce ?? '', claim.fingerprint ?? '', claim.shelves === true ? '@' : (claim.queue ?? ''));
      args.push(claim.traceparent ?? '');
    }
    const replies = (await execute(scripts.claim, args)) as Reply[];
    return replies.map((reply, i) => claimAnswer(items[i]!.id, reply));
  }

  async function settleBatch(items: readonly Settlement[]): Promise<SettleAnswer[]> {
    const args: Argument[] = [items.some(({ assigns }) => assigns === true) ? 1 : 0];
    for (const settlement of items) addSettlement(args, settlement);
    return ((await execute(scripts.settle, args)) as Reply[]).map(settleAnswer);
  }

  return {
    claim: batchedOn(redis, BATCH, claimBatch),

    settle: batchedOn(redis, BATCH, settleBatch),

    async resumeCached({ id, token, holder, priority, drops }) {
      return cachedAnswer(id, await execute(scripts.resumeCached, [id, token, holder, priority ?? '', drops ? 1 : 0]));
    },

    async progress(id, token, fraction, note) {
      return (await execute(scripts.progress, [id, token, fraction, note ?? ''])) === 1;
    },

    async relabel(id, token, body, labeled, changed) {
      const texts = [{ ...JSON.parse(body), ...labeled }, labeled.labels, labeled.added_labels, changed];
      const args = [
        hash('sha1', body),
        ...texts.map((each) => JSON.stringify(each)),
        indexNames(id, '', {}, [], changed),
      ];
      return (await execute(scripts.relabel, [id, token, ...args])) as 'stored' | 'stale' | 'changed';
    },

    async addToolError(id, token, line) {
      return (await execute(scripts.addToolError, [id, token, line])) === 1;
    },

    async markUntrusted(id, token, mark) {
      return (await execute(scripts.markUntrusted, [id, token, markJson(mark)])) === 1;
    },

    async resetFailureCount(id, token) {
      return (await execute(scripts.resetFailureCount, [id, token])) === 1;
    },

    async extend(id, token, ms) {
      return (await execute(scripts.extend, [id, token, Math.round(ms)])) === 1;
    },

    async isStopping(id) {
      return (await execute(scripts.isStopping, [id])) === 1;
    },

    async rescue(holder, maxLost, limit, spare, heartbeat) {
      const renewal = heartbeat === undefined ? [] : [heartbeat.leaseMs, ...heartbeat.holding];
      const reply = await execute(scripts.rescue, [holder, maxLost, limit, spare === true ? 1 : 0, ...renewal]);
      const { ready, ended, more } = releasedTasks(reply as Released);
      const suspects = ((reply as Reply[])[3] as [string, string][]).map(([id, capability]) => ({ id, capability }));
      return { rescued: ready, ended, more, ...(suspects.length > 0 && { suspects }) };
    },
  } satisfies Partial<AttemptStore>;
}

function claimAnswer(id: string, reply: Reply): ClaimAnswer {
  if (typeof reply === 'string') return Object.assign(grant(id, reply), { outcome: 'granted' as const });
  const [outcome, ...rest] = reply as [string, ...Reply[]];
  switch (outcome) {
    case 'traced':
      return Object.assign(claimAnswer(id, rest[0]!), { traceparent: rest[1] as string });
    case 'released':
      return { ...claimAnswer(id, rest[0]!), ready: readyTasks(rest[1]!) };
    case 'held': {
      const [by, second] = rest as [string, number];
      return { outcome, by, ...(second === 1 ? { second: true } : {}) };
    }
    case 'draining':
      return { outcome };
    case 'obsolete':
      return { outcome, state: rest[0] as string };
    default:
      return { outcome: 'unknown' };
  }
}

function cachedAnswer(id: string, reply: Reply): CachedAnswer {
  const [outcome, released] = reply as ['held' | 'gone' | GrantReply, Reply];
  const ready = readyTasks(released);
  if (outcome === 'held' || outcome === 'gone') return { outcome, ready };
  return { outcome: 'granted', grant: grant(id, outcome), ready };
}

function settleAnswer(reply: Reply): SettleAnswer {
  if (reply === 'settled') return { outcome: 'settled', ready: [], ended: [], more: false };
  const [outcome, ready, ended, more, retryInMs, late] = reply as [
    SettleAnswer['outcome'],
    ...Released,
    number,
    number,
  ];
  const answer: Building<SettleAnswer> = releasedTasks([ready, ended, more]);
  answer.outcome = outcome;
  if (late === 1) answer.late = true;
  if (retryInMs >= 0) answer.retryInMs = retryInMs;
  return answer;
}
