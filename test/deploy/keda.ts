// A model of KEDA and its HorizontalPodAutoscaler, without their delays.
import { connect } from 'amqplib';
import type { Values } from './chart.js';
import type { LocalCluster } from './local-cluster.js';

/** Gives each scaled Deployment the largest size that a trigger asks for. It does not shrink while one has no value. */
export async function autoscale(cluster: LocalCluster): Promise<void> {
  for (const { spec } of cluster.resources.filter(({ kind }) => kind === 'ScaledObject')) {
    const { name } = spec.scaleTargetRef;
    const sizes: number[] = [spec.minReplicaCount];
    for (const trigger of spec.triggers) {
      const { metadata } = trigger;
      const value = await (trigger.type === 'rabbitmq' ? countMessages(cluster, trigger) : evaluate(metadata));
      sizes.push(
        value === undefined ? cluster.sizeOf(name) : Math.ceil(value / (metadata.threshold ?? metadata.value)),
      );
    }
    await cluster.scale(name, Math.min(spec.maxReplicaCount, Math.max(...sizes)));
  }
}

async function evaluate({ serverAddress, query }: Values): Promise<number | undefined> {
  const response = await fetch(`${serverAddress}/api/v1/query?${new URLSearchParams({ query })}`);
  const { data, error } = (await response.json()) as Values;
  if (error !== undefined || data.result.length > 1) throw new Error(`${query}: ${error ?? 'it has several results'}`);
  return data.result.length === 0 ? undefined : Number(data.result[0].value[1]);
}

async function countMessages({ resources, lookup }: LocalCluster, trigger: Values): Promise<number> {
  const { spec } = resources.find(
    ({ kind, metadata }) => kind === 'TriggerAuthentication' && metadata.name === trigger.authenticationRef.name,
  )!;
  const { username, password } = Object.fromEntries(
    spec.secretTargetRef.map(({ parameter, name, key }: Values) => [parameter, lookup.secret(name, key)]),
  );
  const broker = await connect(Object.assign(new URL(trigger.metadata.host), { username, password }).href);
  const channel = await broker.createChannel();
  return (await channel.checkQueue(trigger.metadata.queueName).finally(() => broker.close())).messageCount;
}
