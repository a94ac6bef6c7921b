// One port serves every agent of a process and its manager, in whichever order they start and stop.
import { startMetrics } from '../../../src/app/telemetry/metrics-endpoint.js';
import { agent, capability, connect } from '../../../src/index.js';
import { freePorts } from '../../../src/interfaces/local/ports.js';
import { eventually } from '../../support/eventually.js';

it.each(['ann bob', 'host ann bob', 'ann host bob', 'ann bob host'])('counts all work of %s', async (order) => {
  const port = (await freePorts([undefined]))[0]!;
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_METRICS_PORT: port } });
  const get = (path: string) => fetch(`http://127.0.0.1:${port}/${path}`);
  const members = new Map<string, () => Promise<unknown>>();
  for (const name of order.split(' ')) {
    const running =
      name === 'host'
        ? undefined
        : await agent(
            name,
            capability(name).handle(() => 1),
          ).start(client);
    members.set(name, running ? () => running.stop() : (await startMetrics(client.instance, port)).close);
  }
  let rounds = 0;
  for (const [leaving, stop] of members) {
    rounds += 1;
    const agents = [...members.keys()].filter((name) => name !== 'host');
    for (const name of agents) await client.result(await client.submit(name, {}));
    const counted = agents.map((name) => new RegExp(`^muster_tasks_completed_total.*"${name}".* ${rounds}$`, 'm'));
    const text = await eventually(
      async () => (await get('metrics')).text(),
      (seen) => counted.every((line) => line.test(seen)),
    );
    expect(text.match(/^muster_agent_utilisation/gm) ?? []).toHaveLength(agents.length);
    expect((await get('readyz')).status).toBe(200);
    await stop();
    members.delete(leaving);
  }
  await expect(get('healthz')).rejects.toThrow();
  await client.close();
});
