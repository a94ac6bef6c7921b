// What goes wrong in a trial. Each disturbance is written once, and knows nothing of the way that it disturbs.
import { setTimeout as delay } from 'node:timers/promises';
import { isIdleAt, MOMENTS, type Moment, TARGET } from './timeline.js';
import type { Trial } from './trial.js';

export interface Disturbance {
  readonly moments: readonly Moment[];
  /** Default: either. */
  readonly needs?: 'virtual time' | 'servers';
  /** Called before the trial begins. `onStrike` records that the disturbance has really happened. */
  prepare(trial: Trial, moment: Moment, onStrike: () => void): void;
}

const MODEL_CALLS: Moment[] = ['plan', 'decide', 'answer'];
const IN_PROGRESS: Moment[] = ['plan', 'credit', 'decide', 'approval', 'approved', 'refund', 'answer'];

const QUEUED_MS = 8 * 3_600_000;
/** How long a slow tool runs after its sibling has failed. */
const SLOW_TOOL_MS = 1500;
const MODEL_TIMEOUT_MS = 3000;
const POSTGRES_DOWN_MS = 3000;

/** A disturbance that is one action. */
const strike =
  (action: (trial: Trial, now: Moment) => unknown): Disturbance['prepare'] =>
  (trial, moment, onStrike) =>
    trial.timeline.at(moment, (now) => {
      onStrike();
      return action(trial, now);
    });

/** Both ends count, because the other customer's work continues during the action. */
async function interrupt({ evidence }: Trial, cause: string, action: () => Promise<unknown>): Promise<void> {
  evidence.push({ kind: 'interruption', cause });
  await action();
  evidence.push({ kind: 'interruption', cause });
}

const replaceRedis = (data: 'none' | 'saved') =>
  strike(async (trial) => {
    await interrupt(trial, 'Redis is replaced', () => trial.installation.servers!.replaceRedis(data));
    trial.timeline.meanwhile(interrupt(trial, 'Redis is recovering', trial.installation.servers!.recovered));
  });

/** The calls of this moment fail until the ticket has ended. */
const outage: Disturbance['prepare'] = ({ timeline, evidence }, moment, onStrike) => {
  let isDown = true;
  timeline.failures.push((name) => {
    if (name !== moment || !isDown) return undefined;
    onStrike();
    evidence.push({ kind: 'obstacle', customer: TARGET, cause: 'outage' });
    return 503;
  });
  timeline.at('ended', () => {
    isDown = false;
  });
};

export const DISTURBANCES = {
  /** No agent takes the work for eight hours: after its submission, or after its approval. */
  queue: {
    moments: ['queued', 'approval'],
    needs: 'virtual time',
    prepare({ timeline, supervisor, installation, operator, evidence }, moment, onStrike) {
      timeline.at(moment, (now) => isIdleAt(now) && supervisor.stop());
      timeline.at(moment === 'approval' ? 'approved' : moment, async (now) => {
        if (!isIdleAt(now) && now !== 'approved') return;
        onStrike();
        await operator.untilAllWait();
        await installation.virtualTime!.skip(QUEUED_MS);
        const ready = (await operator.openTasks()).filter(({ status }) => ['ready', 'dispatched'].includes(status));
        for (const { id } of ready)
          evidence.push({ kind: 'wait', cause: 'agent', why: (await operator.why(id)).sentence });
      });
    },
  },

  /** `look_up` fails once, while `credit` is running beside it. */
  'failing-tool': {
    moments: ['credit'],
    prepare({ timeline }, _, onStrike) {
      const isCredited = new Promise((resolve) => timeline.at('credit', resolve));
      let hasFailed = false;
      timeline.failures.push(async (name) => {
        if (name !== 'look_up' || hasFailed) return undefined;
        hasFailed = true;
        // An agent with one slot does not start `credit` meanwhile.
        await Promise.race([isCredited, delay(SLOW_TOOL_MS)]);
        onStrike();
        return 500;
      });
      timeline.delays.push(async (name) => (name === 'credit' ? delay(SLOW_TOOL_MS, undefined) : undefined));
    },
  },

  /** A rate limit, and then one server error. */
  'provider-errors': {
    moments: MODEL_CALLS,
    prepare({ timeline }, moment, onStrike) {
      const statuses = [429, 500];
      timeline.failures.push((name) => {
        if (name !== moment) return undefined;
        onStrike();
        return statuses.shift();
      });
    },
  },

  /** The provider bills three tries to which it never responds. */
  timeouts: {
    moments: MODEL_CALLS,
    prepare({ timeline, supervisor, evidence }, moment, onStrike) {
      supervisor.setup = { ...supervisor.setup, modelTimeoutMs: MODEL_TIMEOUT_MS };
      let left = 3;
      timeline.delays.push(async (name) => {
        if (name !== moment || left-- <= 0) return undefined;
        onStrike();
        evidence.push({ kind: 'obstacle', customer: TARGET, cause: 'timeout' });
        return 'drop';
      });
    },
  },

  outage: { moments: [...MODEL_CALLS, 'refund'], prepare: outage },

  /** After an outage, and after the customer has asked again, an operator replays all dead letters. */
  replay: {
    moments: [...MODEL_CALLS, 'refund'],
    prepare(trial, moment, onStrike) {
      outage(trial, moment, onStrike);
      trial.timeline.at('asked again', async () => {
        await trial.operator.replayAll();
        trial.evidence.push({ kind: 'replay' });
      });
    },
  },

  cancel: {
    moments: ['queued', ...IN_PROGRESS],
    prepare: strike((trial, now) => trial.cancel(TARGET, isIdleAt(now) || !trial.supervisor.hasAgent)),
  },

  /** The agent shuts down gracefully, and release 2 takes over. */
  deploy: {
    moments: IN_PROGRESS,
    prepare: strike(async ({ supervisor, timeline }, now) => {
      supervisor.setup = { ...supervisor.setup, release: 2 };
      if (isIdleAt(now)) await supervisor.stop();
      // The shutdown waits for the response that this action delays.
      else timeline.meanwhile(supervisor.stop());
    }),
  },

  kill: {
    moments: [...IN_PROGRESS, 'track'],
    needs: 'servers',
    prepare: strike((trial) => interrupt(trial, 'SIGKILL', () => trial.supervisor.kill())),
  },

  'redis-lost': { moments: ['queued', ...IN_PROGRESS, 'ended'], needs: 'servers', prepare: replaceRedis('none') },

  /** Redis returns to a random earlier moment. */
  'redis-rewound': {
    moments: [...IN_PROGRESS, 'ended'],
    needs: 'servers',
    prepare(trial, moment, onStrike) {
      const earlier = trial.chance.one(MOMENTS.slice(0, MOMENTS.indexOf(moment)));
      trial.timeline.at(earlier, () => trial.installation.servers!.saveRedis());
      replaceRedis('saved')(trial, moment, onStrike);
    },
  },

  'postgres-down': {
    moments: IN_PROGRESS,
    needs: 'servers',
    prepare: strike((trial) => {
      const { setPostgresDown } = trial.installation.servers!;
      const down = interrupt(trial, 'PostgreSQL is down', async () => {
        setPostgresDown(true);
        await delay(POSTGRES_DOWN_MS);
        setPostgresDown(false);
      });
      trial.timeline.meanwhile(down);
    }),
  },

  /** Release 2 starts beside release 1, whose work it could not continue. No operator helps. */
  incompatible: {
    moments: IN_PROGRESS,
    prepare(trial, moment, onStrike) {
      trial.supervisor.setup = { ...trial.supervisor.setup, releaseName: 'r1' };
      strike(() => trial.deployBeside())(trial, moment, onStrike);
    },
  },
} satisfies Record<string, Disturbance>;

export type DisturbanceName = keyof typeof DISTURBANCES;
export const DISTURBANCE_NAMES = Object.keys(DISTURBANCES) as DisturbanceName[];
/** These leave the other customer's work alone. */
export const TARGETED: readonly DisturbanceName[] = [
  'failing-tool',
  'provider-errors',
  'timeouts',
  'outage',
  'replay',
  'cancel',
];
export const disturbance = (name: DisturbanceName): Disturbance => DISTURBANCES[name];
