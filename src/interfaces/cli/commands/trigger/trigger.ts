// `muster trigger set|list|show|test`: manages triggers, which start work on failures, webhooks, events or messages.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { parseJson } from '../../../../base/json/parse.js';
import { compact } from '../../../../base/objects.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { uniquenessOf } from '../../../../core/tasks/client.js';
import { isJsonType } from '../../../../modules/automation/triggers/body.js';
import type { Trigger } from '../../../../modules/automation/triggers/contract.js';
import { checked, perform } from '../../../operations/operation.js';
import { listTriggers, setTrigger, showTrigger, testTrigger } from '../../../operations/triggers.js';
import { asNumber, readDuration, readInput, readName, readPriority } from '../../input/option-values.js';
import { readRequires, readRootOptions, readUnique } from '../../input/task-options.js';
import { dashboardUrl, knownApi } from '../../output/dashboard-address.js';
import { warnIfNoAgent } from '../../output/no-agent-warning.js';
import { type Output, painted, pairs, table } from '../../output/output.js';
import { type Args, flagOf, type Options, optional, text } from '../../program/command.js';
import { performs } from '../../program/performs.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { checkStart } from '../../runtime/starting.js';

/** The options that select a kind of trigger, each with the options that only some kinds take. */
const KINDS = {
  url: ['fails', 'every'],
  failing: ['percent', 'within', 'atLeast'],
  webhook: ['secretEnv', 'type', 'match', 'sameBody'],
  topic: ['match'],
  queue: ['match', 'id', 'unmatched'],
} as const;

export async function triggerSet(output: Output, [name]: Args, options: Options): Promise<void> {
  const priority = text(options, 'priority');
  const [capability, pattern, input] = ['capability', 'pattern', 'input'].map((one) => text(options, one));
  const send = text(options, 'send');
  if ((capability === undefined) === (pattern === undefined))
    throw InvalidInput('The trigger', 'use exactly one of --capability and --pattern');
  const hasEvents = (options.webhook ?? options.topic ?? options.queue) !== undefined;
  const task = {
    capability: optional(options, 'capability', readName),
    parameters: hasEvents && input === undefined ? undefined : readInput(input),
    ...(priority !== undefined && { priority: priority.includes('${') ? priority : readPriority(priority) }),
    ...readRequires(options),
    order_key: text(options, 'orderKey'),
    expiration_ms: optional(options, 'expiration', readDuration),
    tenant: text(options, 'tenant'),
    locks: options.lock,
    limits: options.limit,
    unique: uniquenessOf(readUnique(options)),
    ...readRootOptions(options),
  };
  const spec = compact({
    name,
    when: readWhen(options),
    task: compact(task),
    pattern,
    send: send && parseJson(send, '--send'),
    reply: readReply(options),
    trusted: options.trusted,
    most_per_hour: optional(options, 'mostPerHour', asNumber),
    most_per_minute: optional(options, 'mostPerMinute', asNumber),
  });
  // Validate before connecting, so that invalid options fail immediately.
  const given = checked(setTrigger, spec, 'The trigger');
  return withClient(async (client) => {
    await checkStart(options, client);
    const trigger = await perform(setTrigger, cliCaller(client), given);
    await warnIfNoAgent(output, client, [trigger.task.capability]);
    const receives = 'queue' in trigger.when ? 'no messages yet' : 'no events until a manager runs';
    if (trigger.problem !== undefined) output.note(`It receives ${receives}: ${trigger.problem}.`);
    output.redactedResult(withUrl(trigger), (shown) => `${shown.name} ${action(shown)} when ${when(shown)}`);
  });
}

function readReply(options: Options): object | undefined {
  const [to, body, type] = ['replyTo', 'replyBody', 'replyType'].map((one) => text(options, one));
  if ((options.reply ?? to ?? body ?? type) === undefined) return undefined;
  const isJson = body !== undefined && !body.startsWith('${') && (type === undefined || isJsonType(type));
  return compact({ to, body: isJson ? parseJson(body, '--reply-body') : body, content_type: type });
}

function readWhen(options: Options): object {
  const [kind, second] = (Object.keys(KINDS) as (keyof typeof KINDS)[]).filter((one) => options[one] !== undefined);
  if (kind === undefined || second !== undefined)
    throw InvalidInput('The trigger', 'use exactly one of --url, --failing, --webhook and --topic, or --queue');
  const own: readonly string[] = KINDS[kind];
  const others = [...new Set(Object.values(KINDS).flat())].filter(
    (one) => options[one] !== undefined && !own.includes(one),
  );
  if (others.length > 0)
    throw InvalidInput('The trigger', `--${kind} cannot be combined with ${others.map(flagOf).join(', ')}`);
  const [every, within, match] = [text(options, 'every'), text(options, 'within'), text(options, 'match')];
  const secrets = options.secretEnv as readonly string[] | undefined;
  return compact({
    [kind === 'failing' ? 'capability' : kind]: options[kind],
    fails: optional(options, 'fails', asNumber),
    every_ms: every && readDuration(every, '--every'),
    failed_percent: optional(options, 'percent', asNumber),
    within_ms: within && readDuration(within, '--within'),
    at_least: optional(options, 'atLeast', asNumber),
    secret_env: secrets?.length === 1 ? secrets[0] : secrets,
    id: options.id,
    unmatched: options.unmatched,
    types: options.type,
    same_body: options.sameBody,
    match: match?.trimStart().startsWith('{') ? parseJson(match, '--match') : match,
  });
}

export const triggerList = performs(listTriggers, ({ output, answer }) => {
  const all = answer.items.map(withUrl);
  output.redactedResult(all, (shown) =>
    all.length === 0
      ? "No triggers; 'muster trigger set' creates one."
      : table(
          ['trigger', 'when', 'submits', 'state', 'tasks', 'last task', 'backlog'],
          shown.map((one) => [
            one.name,
            when(one),
            one.send === undefined ? (patternOf(one) ?? one.task.capability) : `to ${one.task.capability}`,
            one.problem === undefined ? painted(one.status) : `cannot watch: ${one.problem}`,
            String(one.fired),
            one.last_task ?? '-',
            String(one.backlog ?? '-'),
          ]),
        ),
  );
});

export const triggerShow = performs(showTrigger, ({ output, answer: trigger }) => {
  output.redactedResult(withUrl(trigger), ({ deliveries = [], ...shown }) => [
    ...pairs([
      ['trigger', shown.name],
      ['when', when(shown)],
      ['match', jsonOf('match' in shown.when ? shown.when.match : undefined)],
      ['id', 'queue' in shown.when ? (shown.when.id ?? 'message_id') : undefined],
      ['secret', 'webhook' in shown.when ? [shown.when.secret_env].flat().join(', ') : undefined],
      ['action', action(shown)],
      ['input', jsonOf(shown.send ?? shown.task.parameters)],
      ['reply', shown.reply && (shown.reply.to ?? "the message's reply_to")],
      ['reply body', jsonOf(shown.reply?.body)],
      ['tenant', shown.task.tenant],
      ['unique', jsonOf(shown.task.unique)],
      ['trusted', shown.trusted === true ? 'yes' : undefined],
      ['limit', shown.most_per_minute ? `${shown.most_per_minute} per minute` : `${shown.most_per_hour} per hour`],
      ['state', painted(shown.status)],
      ['problem', shown.problem],
      ['backlog', shown.backlog?.toString()],
      ['waiting for', shown.waiting_for],
      ['fired', String(shown.fired)],
      ['last task', shown.last_task],
      ['last reason', shown.last_reason],
      ['set', `${shown.set_at} by ${shown.set_by}`],
    ]),
    ...(deliveries.length === 0
      ? []
      : [
          '',
          ...table(
            ['time', 'delivery', 'type', 'outcome', 'task or reason'],
            deliveries.map((one) => [
              one.at,
              one.id ?? '-',
              one.type ?? '-',
              one.outcome,
              [one.task, one.reason].filter(Boolean).join(': '),
            ]),
          ),
        ]),
  ]);
});

export const triggerTest = performs(
  testTrigger,
  ({ output, answer: plan, given: { name } }) => {
    output.redactedResult(plan, (shown) => {
      if (shown.action === 'ignore') return `${name} would ignore it: ${shown.reason}`;
      const [verb, what] = shown.action === 'send' ? ['send', shown.send] : ['submit', shown.task];
      return [`${name} would ${verb}:`, JSON.stringify(what, null, 2)];
    });
  },
  { readers: { file: (file) => ({ event: readInput(file === '-' ? file : `@${file}`) }) } },
);

type Shown = Trigger & { readonly url?: string };

const withUrl = (trigger: Trigger): Shown =>
  trigger.path === undefined ? trigger : { ...trigger, url: new URL(trigger.path, dashboardUrl(knownApi())).href };

const jsonOf = (value: unknown): string | undefined => (value === undefined ? undefined : JSON.stringify(value));

const patternOf = ({ pattern }: Trigger): string | undefined =>
  typeof pattern === 'object' ? pattern.pattern : pattern;

function action(trigger: Trigger): string {
  const { send, task, pattern } = trigger;
  if (send !== undefined) return `sends ${send.event ?? send.inbox} to a workflow of ${task.capability}`;
  return pattern === undefined ? `submits a task of ${task.capability}` : `runs the pattern ${patternOf(trigger)}`;
}

function when({ when: what, url }: Shown): string {
  if ('webhook' in what)
    return `${url} receives a ${what.webhook} webhook${what.types ? ` (${what.types.join(', ')})` : ''}`;
  if ('queue' in what) return `the queue ${what.queue} has a message`;
  if ('topic' in what) return `${what.topic} is published`;
  return 'url' in what
    ? `${what.url} fails ${what.fails} times in a row`
    : `over ${what.failed_percent} % of ${what.capability} fail in ${formatDuration(what.within_ms)}`;
}
