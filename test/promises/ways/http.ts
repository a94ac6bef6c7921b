// A handler in an agent that has only an HTTP client (docs/integrations/http-agents.md and reference/http-workflows.md).
import { randomUUID } from 'node:crypto';
import { callApi } from '../installation/api.js';
import { agentId, callBank, callModelWithin, runLoop, type Setup, type Ticket } from './desk.js';
import type { Way } from './way.js';

interface Claimed {
  readonly id: string;
  readonly token: number;
  readonly parameters: Ticket;
}

/** After these errors, the attempt is no longer this agent's to end. */
const ENDED = ['SUSPENDED', 'LEASE_LOST', 'AGENT_NOT_FOUND', 'AGENT_REPLACED', 'TASK_NOT_FOUND'];

async function attempt(setup: Setup, instance: string, { id, token, parameters }: Claimed): Promise<void> {
  async function call(action: string, body: object) {
    const response = await callApi(`${setup.api}/agents/${agentId(setup)}/tasks/${id}/${action}`, {
      instance,
      token,
      ...body,
    });
    if (response?.ended) throw Object.assign(new Error(response.ended), { code: 'SUSPENDED' });
    return response;
  }

  const effects: Promise<unknown>[] = [];
  function once<T>(key: string, act: (idempotencyKey: string) => Promise<T>): Promise<T> {
    const effect = call('once', { key }).then(async (recorded) => {
      if (recorded.idempotency_key === undefined) return recorded.output;
      const output = await act(recorded.idempotency_key);
      await call('once', { key, output });
      return output;
    });
    effects.push(effect);
    return effect;
  }

  async function reserve(amounts: object) {
    const key = randomUUID();
    while (!(await call('reserve', { key, amounts, wait_seconds: 1 })).granted);
    return { settle: (used: object) => call('settle', { key, used }) };
  }

  let turn = 0;
  async function approval(key: string, question: string): Promise<boolean> {
    const step = { kind: 'approval', name: `#approval 1:${key}`, key, question };
    for (let mode = 'poll'; ;) {
      const { completions = [], idle } = await call('steps', { turn: ++turn, steps: [step], mode });
      const done = completions.find(({ name }: typeof step) => name === step.name);
      if (done?.error) throw done.error;
      if (done) return done.output.outcome === 'approved';
      mode = idle ? 'suspend' : 'wait';
    }
  }

  await runLoop(setup, parameters, {
    model: (step, messages) => once(step, () => callModelWithin({ reserve }, setup, messages)),
    tool: (step, name, input) => once(step, (key) => callBank(setup, name, input, key)),
    approval,
  })
    .finally(() => Promise.allSettled(effects))
    .then(
      (output) => call('complete', { output }),
      ({ code = 'FAILED', message }) =>
        ENDED.includes(code) ||
        call('fail', { error: { code: String(code), message }, retryable: code !== 'BUDGET_SPENT' }),
    )
    .catch((error) => {
      if (!ENDED.includes(error.code)) throw error;
    });
}

export const httpAgent: Way = {
  async agent(_, setup) {
    const id = agentId(setup);
    const card = {
      agent_id: id,
      agent_name: id,
      release: setup.releaseName,
      capabilities: [{ name: 'desk' }],
    };
    const register = async (): Promise<string> => (await callApi(`${setup.api}/register`, card)).instance;
    const running = new Map<Claimed, Promise<void>>();
    let instance = await register();
    let isStopping = false;

    async function claim(max: number): Promise<Claimed[]> {
      const holding = [...running.keys()].map((task) => task.id);
      try {
        return (await callApi(`${setup.api}/agents/${id}/claim`, { instance, holding, max, wait_seconds: max })).tasks;
      } catch (error) {
        if (Object(error).code !== 'AGENT_NOT_FOUND') throw error;
        instance = await register();
        return [];
      }
    }

    async function serve(): Promise<void> {
      while (!isStopping)
        for (const task of await claim(1))
          if (!isStopping)
            running.set(
              task,
              attempt(setup, instance, task).finally(() => running.delete(task)),
            );
      await Promise.all(running.values());
      await claim(0);
      await callApi(`${setup.api}/agents/${id}`, {}, { method: 'DELETE' });
    }

    const served = serve();
    return {
      stop() {
        isStopping = true;
        return served;
      },
    };
  },
};
