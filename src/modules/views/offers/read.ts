// Resolves which agents will run a task, and so which schema its input must match. Every form and editor asks here.

import { isDeepStrictEqual } from 'node:util';
import { fittingAgents, type Requirements } from '../../../core/policies/releases/fitting.js';
import { isReady, releaseOf, standingOf } from '../../../core/policies/releases/rules.js';
import { type AgentRecord, offers } from '../../../core/registry/contract.js';
import type { CoreStores } from '../../../core/stores.js';
import type { CapabilityOffer } from './contract.js';

/** If no fitting agent is online, the schema is that of the agents which would run the task on their return. */
export async function readOffer(
  stores: Pick<CoreStores, 'agents' | 'releases'>,
  needs: Requirements,
): Promise<CapabilityOffer> {
  const [all, releases] = await Promise.all([stores.agents.all(), stores.releases.all()]);
  const fitting = (agents: readonly AgentRecord[]) =>
    fittingAgents(needs, agents, releases).sort((a, b) => b.created_at.localeCompare(a.created_at));
  const online = fitting(all.filter(({ status }) => status !== 'offline'));
  const agent = online.find(isReady) ?? fitting(all.map((each) => ({ ...each, status: 'active', draining: false })))[0];
  if (agent === undefined) return { agents: 0 };
  const offerOf = ({ capabilities }: AgentRecord) => capabilities.find(({ name }) => name === needs.capability)!;
  const { description, parameters: current } = offerOf(agent);
  const release = releaseOf(agent);
  const able = all.filter((each) => each.status !== 'offline' && offers(each, needs.capability));
  const canary = needs.pinnedTo === undefined ? standingOf(needs.capability, able, releases).canary?.name : undefined;
  const other = canary && fittingAgents({ ...needs, pinnedTo: canary }, able, releases)[0];
  const parameters = other ? eitherOf(current, offerOf(other).parameters) : current;
  return { agents: online.length, ...(release && { release }), ...(description && { description }), parameters };
}

type Schema = CapabilityOffer['parameters'];

/** A task that one release rejects goes to the other. A reference is valid only in the root of its own schema. */
function eitherOf(one: Schema, other: Schema): Schema {
  if (isDeepStrictEqual(one, other)) return one;
  return one && other && !JSON.stringify([one, other]).includes('"$ref"') ? { anyOf: [one, other] } : {};
}
