// Webhook triggers and notification rules.
import { createHmac } from 'node:crypto';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

const SECRET = 'the secret of a recorded webhook';

/** Sends a signed delivery, and resolves to the trigger's record of it. */
async function deliver(s: Stage, name: string) {
  const body = JSON.stringify({ name });
  const headers = {
    'x-github-event': 'push',
    'x-github-delivery': name,
    'x-hub-signature-256': `sha256=${createHmac('sha256', SECRET).update(body).digest('hex')}`,
  };
  // The API runs in this process.
  process.env.MUSTER_SECRET_PUSH = SECRET;
  try {
    await s.http.ask('POST /hooks/push', { body, headers });
  } finally {
    delete process.env.MUSTER_SECRET_PUSH;
  }
  return (await s.client.triggers.get('push'))!.deliveries![0]!;
}

const RULE = { name: 'ops', url_env: 'MUSTER_SECRET_OPS', filters: { capabilities: ['build'] }, group_ms: 60_000 };

export const webhooks: Scenario[] = [
  {
    name: 'a webhook trigger that has received a delivery',
    async arrange(s) {
      await s.client.triggers.set({
        name: 'push',
        when: { webhook: 'github', secret_env: 'MUSTER_SECRET_PUSH', types: ['push'] },
        task: { capability: 'work', parameters: s.job('${event.name}') },
      });
      await s.untilStatus('completed', (await deliver(s, 'first')).task);
    },
    async check(s) {
      expect(await deliver(s, 'first')).toMatchObject({ outcome: 'duplicate' });
      expect(await s.result((await deliver(s, 'second')).task)).toBe('second done');
      expect(s.effects).toEqual(['second']);
    },
  },
  {
    name: 'a notification rule',
    arrange: (s) => s.client.notifications.set({ ...RULE, on: ['task.dead'] }),
    async check(s) {
      expect(await s.client.notifications.list()).toMatchObject([{ ...RULE, on: ['task.dead'] }]);
    },
  },
];
