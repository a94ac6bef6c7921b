// Validates the definition of a trigger, so that mistakes show when it is set and not when it fires.

import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { isRecord } from '../../../base/is-record.js';
import { checkJson } from '../../../base/json/encode.js';
import { urlProblem } from '../../../base/net/addresses.js';
import { mediaTypeOf } from '../../../base/net/media-type.js';
import type { Config } from '../../../base/process/config.js';
import { secretNameProblem } from '../../../base/process/secrets.js';
import { validateConverted } from '../../../base/validation/validate.js';
import { InputNotMovable } from '../../../core/data/values/errors.js';
import { checkBudgetTerms } from '../../../core/policies/budgets/open.js';
import { POLICIES } from '../../../core/policies/index.js';
import { prepareTask } from '../../../core/queue/submit/prepare.js';
import { RUN_PATTERN } from '../../../core/queue/task/rules/of-pattern.js';
import { withFields } from '../../../core/tasks/option-fields.js';
import { inTaskOptions } from '../../../core/tasks/option-problems.js';
import { checkPattern } from '../patterns/check.js';
import { patternOf } from '../patterns/files.js';
import { filterProblem } from './check-filter.js';
import { misplacedTemplate, sampleOf, templateProblem } from './check-templates.js';
import { type CheckedTrigger, type EventTrigger, type FailureTrigger, plannedTask, triggerSpec } from './contract.js';
import { callbackAddressRules } from './health-check.js';
import { CAUSES_LABEL, isEventTrigger, TRIGGER_LABEL } from './rules.js';

type Given = ReturnType<typeof triggerSpec.parse>;

const DEFAULT_PER_HOUR = 3;
const DEFAULT_PER_MINUTE = 600;

const invalid = (problem: string) => InvalidInput('The trigger', problem);

/** Throws INVALID_INPUT, PAYLOAD_TOO_LARGE or PATTERN_NOT_FOUND. `isLocal`: see StoredTrigger. */
export function checkTrigger(written: unknown, config: Config, isLocal: boolean): CheckedTrigger {
  const hasTask = isRecord(written) && isRecord(written.task);
  const spec = hasTask ? { ...written, task: withFields('The trigger', written.task) } : written;
  const reword = inTaskOptions(written, { shape: plannedTask.shape });
  checkJson(spec, 'The trigger');
  // Before the schema, whose message would not mention templates.
  const misplaced = misplacedTemplate(spec);
  if (misplaced !== undefined) throw invalid(misplaced);
  const given = validateConverted(triggerSpec, spec, 'The trigger', reword);
  const { when } = given;
  const checked =
    'url' in when || 'capability' in when ? onFailures(given, when, config, isLocal) : onEvents(given, when, config);
  const sample = isEventTrigger(checked) ? sampleOf(checked.task) : checked.task;
  const { task } = validateConverted(z.object({ task: plannedTask }), { task: sample }, 'The trigger', reword);
  checkBudgetTerms(task);
  const limits = { maxPayload: config.MUSTER_MAX_PAYLOAD, tooLarge: InputNotMovable };
  prepareTask('trigger', task, `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`, limits, POLICIES);
  return checked;
}

function onFailures(given: Given, when: FailureTrigger['when'], config: Config, isLocal: boolean): FailureTrigger {
  const { name, most_per_hour = DEFAULT_PER_HOUR } = given;
  const other = (['pattern', 'send', 'reply', 'trusted', 'most_per_minute'] as const).find(
    (one) => given[one] !== undefined,
  );
  if (other !== undefined) throw invalid(`${other}: only for triggers on a webhook or a topic, or on a queue`);
  const problem = 'url' in when ? urlProblem(when.url, callbackAddressRules(config, isLocal)) : undefined;
  if (problem !== undefined) throw invalid(`url: ${problem}`);
  // The caller validates it as a task without templates.
  return { name, when, task: taskOf(given) as FailureTrigger['task'], most_per_hour };
}

function onEvents(given: Given, when: EventTrigger['when'], config: Config): EventTrigger {
  const { name, pattern, send, reply, trusted, most_per_minute = DEFAULT_PER_MINUTE } = given;
  if (given.most_per_hour !== undefined)
    throw invalid('most_per_hour: only for triggers on failures; use most_per_minute');
  if ('topic' in when && trusted !== undefined)
    throw invalid('trusted: only for webhooks and queues; a topic trigger passes on the mark of each event');
  if ('queue' in when && when.queue.startsWith(`${config.MUSTER_PREFIX}.`))
    throw invalid(`when.queue: the names that start with '${config.MUSTER_PREFIX}.' are those of Muster's own queues`);
  if ('webhook' in when && when.webhook !== 'github' && when.same_body !== undefined)
    throw invalid('when.same_body: only for GitHub; the deliveries of other senders are identified by their id');
  for (const secret of 'webhook' in when ? [when.secret_env].flat() : []) {
    const problem = secretNameProblem(config, secret);
    if (problem !== undefined) throw invalid(`when.secret_env: ${problem}`);
  }
  const task = taskOf(given);
  const reserved = [TRIGGER_LABEL, CAUSES_LABEL].find((label) => task.labels?.[label] !== undefined);
  if (reserved !== undefined) throw invalid(`task.labels: the trigger sets the label '${reserved}' itself`);
  if (send !== undefined) checkSend(given, send);
  if (reply !== undefined) checkReply(given, reply);
  const checked: EventTrigger = {
    name,
    when,
    task,
    ...(pattern !== undefined && { pattern: typeof pattern === 'string' ? patternOf(pattern) : checkPattern(pattern) }),
    ...(send !== undefined && { send }),
    ...(reply !== undefined && { reply }),
    ...(trusted !== undefined && { trusted }),
    most_per_minute,
  };
  const problem = filterProblem(when) ?? templateProblem(checked);
  if (problem !== undefined) throw invalid(problem);
  return checked;
}

function taskOf({ task, pattern }: Given): CheckedTrigger['task'] {
  const capability = task.capability ?? (pattern === undefined ? undefined : RUN_PATTERN);
  if (capability === undefined) throw invalid('task.capability is missing');
  if (pattern !== undefined && capability !== RUN_PATTERN) throw invalid('give either task.capability or pattern');
  return { ...task, capability };
}

function checkReply({ when, send }: Given, { to, body, content_type }: NonNullable<Given['reply']>): void {
  if (send !== undefined) throw invalid('send starts no task, so it cannot be combined with reply');
  if (to === undefined && !('queue' in when))
    throw invalid('reply.to is missing; only a message in a queue has reply_to');
  if (content_type !== undefined && body === undefined)
    throw invalid("reply.content_type needs reply.body, such as '${outcome.output}'");
  if (!/^utf-?8$/i.test(mediaTypeOf(content_type ?? '')?.params.get('charset') ?? 'utf-8'))
    throw invalid('reply.content_type: replies are sent as UTF-8; write charset=utf-8');
}

function checkSend({ task, pattern }: Given, send: NonNullable<Given['send']>): void {
  const { capability: _, tenant: __, ...options } = task;
  const unused = pattern === undefined ? Object.keys(options)[0] : 'pattern';
  if (unused !== undefined) throw invalid(`send starts no task, so it cannot be combined with ${unused}`);
  if ((send.workflow === undefined) === (send.labels === undefined))
    throw invalid('send: give either workflow or labels');
  if ((send.event === undefined) === (send.inbox === undefined)) throw invalid('send: give either event or inbox');
}
