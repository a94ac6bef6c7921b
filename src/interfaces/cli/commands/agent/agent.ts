// `muster agent list|show|drain`: inspects and drains agents.

import { formatDuration } from '../../../../base/time/duration.js';
import { PROTOCOLS } from '../../../../core/ports/exposure/contract.js';
import { type AgentRecord, busySlots } from '../../../../core/registry/contract.js';
import { matchAgents } from '../../../../core/registry/search.js';
import { shownStatus } from '../../../../core/registry/stalls.js';
import { stuckText } from '../../../../core/registry/stuck-slots.js';
import { exposedAs } from '../../../../modules/tenancy/exposure/rules.js';
import { msSince } from '../../../../modules/views/why/rules/snapshot.js';
import { drainAgent, showAgent, undrainAgent } from '../../../operations/registry.js';
import { readName } from '../../input/option-values.js';
import { type Output, paint, painted, pairs, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { performs } from '../../program/performs.js';
import { invoke } from '../../runtime/caller.js';
import { withStores } from '../../runtime/connections.js';

export async function agentList(output: Output, _words: Args, options: Options): Promise<void> {
  const capabilities = ((options.capability as string[] | undefined) ?? []).map((name) =>
    readName(name, '--capability'),
  );
  const tags = (options.tag as string[] | undefined) ?? [];
  const keyword = text(options, 'search');
  return withStores(async ({ agents, now }) => {
    const found = matchAgents(await agents.all(), {
      include_offline: options.online !== true,
      ...(capabilities.length === 0 ? {} : { capabilities }),
      ...(tags.length === 0 ? {} : { tags }),
      keyword,
    });
    const nowMs = await now();
    const stuck = stuckText(found.map(({ agent }) => agent));
    output.result(found, () =>
      found.length === 0
        ? 'No matching agents.'
        : [
            ...table(
              ['agent', 'state', 'in flight', 'health', 'heartbeat', 'capabilities'],
              found.map(({ agent }) => row(agent, nowMs)),
            ),
            ...(stuck === undefined ? [] : ['', `${stuck}.`]),
          ],
    );
  });
}

function row(agent: AgentRecord, nowMs: number): string[] {
  return [
    agent.agent_id,
    painted(shownStatus(agent)),
    `${busySlots(agent)}/${agent.capacity}`,
    painted(agent.health_status),
    `${formatDuration(msSince(agent.last_heartbeat, nowMs))} ago`,
    agent.capabilities.map((capability) => capability.name).join(', '),
  ];
}

export const agentShow = performs(showAgent, ({ output, answer }) => output.result(answer, () => agentText(answer)));

function agentText(agent: AgentRecord): string[] {
  return [
    ...pairs([
      ['agent', `${paint.bold(agent.agent_id)} (${agent.agent_name})`],
      ['state', painted(shownStatus(agent))],
      ['instance', `${agent.instance} (${agent.kind})`],
      ['in flight', `${busySlots(agent)} of ${agent.capacity}`],
      ['stuck', stuckText([agent])],
      ['health', painted(agent.health_status)],
      ['heartbeat', agent.last_heartbeat],
      ['joined', agent.created_at],
      ['address', agent.base_url],
      ['tags', agent.tags.length === 0 ? undefined : agent.tags.join(', ')],
      ['exposed', exposedText(agent)],
      ['metadata', Object.keys(agent.metadata).length === 0 ? undefined : JSON.stringify(agent.metadata)],
    ]),
    '',
    ...table(
      ['capability', 'cost', 'description'],
      agent.capabilities.map(({ name, cost_estimate, description }) => [name, cost_estimate ?? '', description]),
    ),
  ];
}

/** Such as 'review (a2a, mcp)'. */
function exposedText({ capabilities }: AgentRecord): string | undefined {
  const exposed = capabilities.flatMap((one) => {
    const protocols = PROTOCOLS.filter((protocol) => exposedAs(one, protocol) !== undefined);
    return protocols.length === 0 ? [] : [`${one.name} (${protocols.join(', ')})`];
  });
  return exposed.length === 0 ? undefined : exposed.join(', ');
}

export async function agentDrain(output: Output, [word]: Args, options: Options): Promise<void> {
  const id = readName(word ?? '', 'The agent id');
  const draining = options.undo !== true;
  const operation = draining ? drainAgent : undrainAgent;
  const { in_flight: inFlight } = await invoke(operation, { agent_id: id });
  output.result({ agent: id, draining, in_flight: inFlight }, () =>
    draining
      ? `${id} is draining and receives no new tasks; ${inFlight} still running. A restart or --undo ends the drain`
      : `${id} receives tasks again`,
  );
}
