// Swarm files, and their translation to patterns.

import { z } from 'zod';
import { isRecord } from '../is-record.js';
import { agentName, name } from '../names.js';
import { validate } from '../validation/validate.js';
import { duration, type Fields } from './values.js';

const MAX_AGENTS = 100;
const MAX_TOPIC = 150;
const DEFAULT_TIMEOUT_MS = 600_000;

const text = z.string().trim().min(1).max(10_000);
const member = z.strictObject({ focus: text, capability: name.nullish() });

const investigation = z.strictObject({
  type: z.literal('parallel_investigation'),
  task: text,
  agents: z
    .array(
      z.record(agentName, member).refine((entry) => Object.keys(entry).length === 1, {
        error: "write one agent per list item, as in '- ann: { focus: logs }'",
      }),
    )
    .min(1)
    .max(MAX_AGENTS),
  coordination: z
    .strictObject({
      share_findings: z.boolean().nullish(),
      avoid_duplicate_queries: z.boolean().nullish(),
      timeout: duration.refine((ms) => ms <= 2_592_000_000, { error: 'the maximum is 30d' }).nullish(),
    })
    .nullish(),
  synthesis: z.strictObject({ agent: agentName, action: text, capability: name.nullish() }).nullish(),
});

const stage = z.strictObject({
  stage: z.union([z.number(), text]),
  agent: agentName,
  task: text,
  input: z.union([text, z.array(text).min(1)]).nullish(),
  output: text.nullish(),
  capability: name.nullish(),
});

const refinement = z
  .strictObject({ type: z.literal('progressive_refinement'), stages: z.array(stage).min(1).max(MAX_AGENTS) })
  .superRefine(({ stages }, context) => {
    const outputs = new Set<string>();
    for (const [i, { input, output }] of stages.entries()) {
      const refuse = (field: string, message: string): void =>
        context.addIssue({ code: 'custom', path: ['stages', i, field], message });
      for (const wanted of i === 0 ? [] : [input ?? []].flat())
        if (!outputs.has(wanted))
          refuse('input', `no earlier stage has the output '${wanted}'; outputs: ${[...outputs].join(', ') || 'none'}`);
      if (output == null) continue;
      if (outputs.has(output)) refuse('output', `an earlier stage also has the output '${output}'; rename one`);
      outputs.add(output);
    }
  });

/** The value of the key `swarm`, parsed to a pattern. */
export const swarm = z.discriminatedUnion('type', [investigation, refinement]).transform((given) => ({
  pattern: given.type,
  ...(given.type === 'parallel_investigation' ? ofInvestigation(given) : ofRefinement(given)),
}));

export const isSwarmFile = (value: unknown): boolean => isRecord(value) && 'swarm' in value;

/** The pattern of a swarm file. Throws INVALID_INPUT. */
export const patternOfSwarm = (file: unknown): Fields => validate(z.strictObject({ swarm }), file, 'The swarm').swarm;

/** The text of a swarm file has no templates. */
const literal = (value: string): string => value.replaceAll('${', () => "${'$'}{");
const resultOf = (step: string): string => `\${steps.${step}}`;

function ofInvestigation({ task, agents, coordination, synthesis }: z.output<typeof investigation>): Fields {
  const share_findings = coordination?.share_findings ?? true;
  const avoid_duplicate_queries = coordination?.avoid_duplicate_queries ?? true;
  const hasSession = share_findings || avoid_duplicate_queries;
  const common = { task: literal(task), ...(hasSession && { session_id: resultOf('session.session_id') }) };
  const members = agents.flatMap((entry) => Object.entries(entry));
  const stepOf = (i: number): string => `investigate-${i + 1}`;
  const steps: Record<string, Fields> = {};
  if (hasSession) steps.session = { session: literal([...task].slice(0, MAX_TOPIC).join('')) };
  for (const [i, [agent, { focus, capability }]] of members.entries())
    steps[stepOf(i)] = {
      after: hasSession ? ['session'] : [],
      task: capability ?? 'investigate',
      agent,
      input: { ...common, focus: literal(focus), share_findings, avoid_duplicate_queries },
      deadline_ms: coordination?.timeout ?? DEFAULT_TIMEOUT_MS,
      on_failure: 'as_null',
    };
  const results = members.map(([agent, { focus }], i) => ({
    agent,
    focus: literal(focus),
    result: resultOf(stepOf(i)),
  }));
  if (synthesis == null) return { steps, output: results };
  steps.synthesis = {
    after: members.map((_, i) => stepOf(i)),
    task: synthesis.capability ?? 'synthesize',
    agent: synthesis.agent,
    input: { ...common, action: literal(synthesis.action), results },
  };
  return { steps };
}

function ofRefinement({ stages }: z.output<typeof refinement>): Fields {
  const stepOf = (i: number): string => `stage-${i + 1}`;
  const outputOf = (wanted: string): string => resultOf(stepOf(stages.findIndex(({ output }) => output === wanted)));
  const inputOf = (input: z.output<typeof stage>['input'], i: number): unknown => {
    if (input == null) return i === 0 ? null : resultOf(stepOf(i - 1));
    if (i === 0) return Array.isArray(input) ? input.map(literal) : literal(input);
    return Array.isArray(input) ? Object.fromEntries(input.map((one) => [one, outputOf(one)])) : outputOf(input);
  };
  const steps = stages.map(({ stage: label, agent, task, input, output, capability }, i) => [
    stepOf(i),
    {
      task: capability ?? 'refine',
      agent,
      input: {
        stage: typeof label === 'string' ? literal(label) : label,
        task: literal(task),
        input: inputOf(input, i),
        ...(output != null && { output: literal(output) }),
      },
    },
  ]);
  return { steps: Object.fromEntries(steps) };
}
