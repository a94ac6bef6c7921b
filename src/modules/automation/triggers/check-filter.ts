// Finds filters that can never match, and gives the spelling that works. Pure functions.
import { show } from '../../../base/names.js';
import { isPublished } from '../../../core/messaging/events/publish.js';
import { CONDITION, expressionsIn } from '../patterns/template.js';
import type { EventTrigger } from './contract.js';
import { type Clause, inScope, parseCondition } from './filter.js';
import { isReadable, readableIn } from './plan.js';
import { OF_DELIVERIES } from './rules.js';

type When = EventTrigger['when'];

/** Used only to recognize misspellings, so a type that GitHub adds is accepted. */
const GITHUB_TYPES = `check_run check_suite commit_comment create delete deployment deployment_status discussion
  discussion_comment fork installation issue_comment issues label member merge_group milestone package pull_request
  pull_request_review pull_request_review_comment push release repository repository_dispatch star status watch
  workflow_dispatch workflow_job workflow_run`.split(/\s+/);
/** A string that ends like a prefix pattern. A cron expression does not. */
const PREFIX = /^([^*]*[^*\s])\*+$/;
const REGULAR_EXPRESSION = /^\^.*[*$/]$|\/\.[*+]$/;

export const isReceived = (topic: string): boolean => isPublished(topic) && !OF_DELIVERIES.includes(topic);

/** The first problem, beginning with its field. */
export function filterProblem(when: When): string | undefined {
  if ('topic' in when && !isReceived(when.topic))
    return `when.topic: triggers never receive the event ${when.topic}; a delivery that fails emits task.dead`;
  const ofType = 'webhook' in when ? when.types?.map((type) => typeProblem(when, type)).find(Boolean) : undefined;
  if (ofType !== undefined) return `when.types: ${ofType}`;
  const { match = {} } = when;
  const problem = typeof match === 'string' ? conditionProblem(when, match) : pathsProblem(when, match);
  return problem && `when.match: ${problem}`;
}

function typeProblem(when: When, type: string): string | undefined {
  if (!('webhook' in when)) return undefined;
  if (type.includes('${')) return `${show(type)} is a template, but a type is not evaluated; write the type itself`;
  if (type.includes(',')) return `${show(type)} is one type; list each type separately`;
  if (when.webhook === 'gitlab' && type.endsWith(' Hook'))
    return `the type is the body's object_kind, such as "push" or "merge_request", not ${show(type)}`;
  if (when.webhook !== 'github') return undefined;
  if (type === 'ping') return "GitHub's ping is always ignored";
  const [given, action] = type.split(/[.:/]/, 2) as [string, string?];
  const spelled = given.trim().toLowerCase().replace(/[- ]/g, '_');
  const meant = [spelled, `${spelled}s`, spelled.replace(/s$/, '')].find((one) => GITHUB_TYPES.includes(one));
  if (meant === undefined || meant === type) return undefined;
  const match = action === undefined || action === '*' ? '' : ` with the match {"action":${show(action)}}`;
  return `GitHub never sends ${show(type)}; use the type "${meant}"${match}`;
}

function pathsProblem(when: When, match: Exclude<When['match'], string | undefined>): string | undefined {
  if ([...expressionsIn([Object.keys(match), match])].length > 0)
    return 'an object holds paths and values; use a string for a template';
  // The bodies of other senders may have a field 'event'.
  const isKnownSender = 'webhook' in when && when.webhook !== 'slack' && when.webhook !== 'standard';
  const starts = ['$.', ...(isKnownSender ? ['event.'] : 'topic' in when ? ['event.data.'] : [])];
  for (const [path, wanted] of Object.entries(match)) {
    if (starts.some((start) => path.startsWith(start)))
      return `paths start inside the event; write ${show(path.slice(path.indexOf('.') + 1))}`;
    // A queue's trigger drops what does not match, so a path that is probably a mistake is refused.
    if ('queue' in when && /^(event|delivery)\./.test(path) && inScope(when, path)[0] === 'event')
      return `${show(path)} would be read inside the body; omit 'event.', write delivery.headers.NAME for a header, or use a condition such as \${event.${path} == 'a'}`;
    if (isKnownSender && path === 'delivery.type') return 'paths start inside the event; use when.types for the type';
    const read = inScope(when, path);
    if (read[0] === 'delivery' && (!isReadable({ not: false, paths: [read] }, when) || /[^\w.-]/.test(read.join('.'))))
      return `${show(path)} must read ${readableIn(when)}; in the name of a header, write _ for punctuation`;
    const expression = [wanted].flat().find((one) => typeof one === 'string' && REGULAR_EXPRESSION.test(one));
    if (expression !== undefined)
      return `${show(expression)} is not read as a regular expression; use * for any text, as in "refs/tags/*"`;
  }
  return undefined;
}

function conditionProblem(when: When, condition: string): string | undefined {
  if (!CONDITION.test(condition))
    return "a condition needs a template and no other text, as in ${event.action == 'opened' && !event.draft}";
  return parseCondition(condition)
    .flat()
    .map((clause) => clauseProblem(when, clause))
    .find(Boolean);
}

function clauseProblem(when: When, clause: Clause | string): string | undefined {
  if (typeof clause === 'string')
    return `${show(clause)} is not valid; write event.draft, !event.draft, event.action == 'opened', event.ref.startsWith('refs/tags/') or event.labels.name.includes('bug'), joined by && or ||`;
  if (!isReadable(clause, when))
    return `${show(clause.paths[0]!.join('.'))} must read ${readableIn(when)}, as in \${event.action}`;
  const [path, wanted] = [clause.paths[0]!.join('.'), clause.compared?.with];
  if (typeof wanted !== 'string') return undefined;
  const prefix = PREFIX.exec(wanted)?.[1];
  if (prefix !== undefined) return `a condition takes * literally; write ${path}.startsWith('${prefix}')`;
  const isType = path === 'delivery.type' && clause.method === undefined && wanted !== 'ping';
  return isType ? typeProblem(when, wanted) : undefined;
}
