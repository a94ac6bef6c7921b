// Finds templates in a trigger that would stay text or could not be evaluated. Pure functions.
import { show } from '../../../base/names.js';
import { expressionsIn, parseExpression } from '../patterns/template.js';
import type { EventTrigger } from './contract.js';
import { isReadable, readableIn, templatesOf, withNames } from './plan.js';

const EVALUATED = /^(send\.|task\.(parameters|priority|labels|order_key|tenant|locks|limits|unique\.key)(\.|$))/;
const OF_EVENT = /\$\{[\s!]*(event|delivery)\b/;
/** Other template languages, which users of other tools write by habit. */
const FOREIGN = /(?<!\$)\{\{\s*((?:event|delivery)\.[\w.-]+)\s*\}\}/;
/** A handler may evaluate such templates in its input. */
const INPUT = /^(task\.parameters|send\.data)/;

/** Every string and field name in a value, with its path. */
function* stringsIn(value: unknown, path: string): Generator<{ path: string; text: string; isName: boolean }> {
  if (typeof value === 'string') yield { path, text: value, isName: false };
  if (typeof value !== 'object' || value === null) return;
  for (const [name, inner] of Object.entries(value)) {
    yield { path, text: name, isName: true };
    yield* stringsIn(inner, `${path}.${name}`);
  }
}

/** `spec` has not been validated. */
export function misplacedTemplate(spec: unknown): string | undefined {
  const { when, task, send } = Object(spec) as Readonly<Record<string, unknown>>;
  const hasEvents = ['webhook', 'topic', 'queue'].some((kind) => kind in Object(when));
  for (const { path, text, isName } of [...stringsIn(task, 'task'), ...stringsIn(send, 'send')]) {
    const foreign = hasEvents && !INPUT.test(path) ? FOREIGN.exec(text) : null;
    if (foreign !== null) return `${path}: ${show(foreign[0])} would stay text; write \${${foreign[1]}}`;
    if (!OF_EVENT.test(text)) continue;
    if (!hasEvents) return `${path}: a trigger on failures has no event, so ${show(text)} would stay text`;
    if (isName) return `${path}: the field name ${show(text)} would stay text; only values may hold templates`;
    if (!EVALUATED.test(path) || (path.endsWith('.weight') && path.startsWith('task.limits.')))
      return `${path} is not evaluated; templates work in parameters, priority, labels, order_key, tenant, locks, limits, unique.key, send and reply`;
    if (OF_EVENT.test(text.slice(text.lastIndexOf('}') + 1))) return `${path}: a template lacks its closing '}'`;
  }
  return undefined;
}

export function templateProblem(trigger: EventTrigger): string | undefined {
  const { when } = trigger;
  if ('queue' in when && when.id !== undefined && [...expressionsIn(when.id)].length === 0)
    return `when.id: ${show(when.id)} would make every message a duplicate; use a template, such as \${event.id}`;
  const isValid = (text: string, also?: string): boolean => {
    const expression = parseExpression(text);
    return isReadable(
      expression && { ...expression, paths: expression.paths.filter(([first]) => first !== also) },
      when,
    );
  };
  const { reply } = trigger;
  const text =
    [...expressionsIn([templatesOf(trigger), reply?.to, reply?.correlation_id])].find((one) => !isValid(one)) ??
    [...expressionsIn(reply?.body)].find((one) => !isValid(one, 'outcome'));
  if (text === undefined) return undefined;
  return `the template ${show(`\${${text}}`)} must read ${readableIn(when)}, as in \${event.action} or \${event.commits.0.id}`;
}

/** A task that the trigger could submit. If it is invalid, the text around a template is at fault. */
export function sampleOf(task: EventTrigger['task']): EventTrigger['task'] {
  let count = 0;
  const priority = String(task.priority).includes('${') ? undefined : task.priority;
  return withNames({ ...task, priority }, (template, field) => {
    const name = template.replace(/\$\{[^}]*\}/g, () => String(++count));
    // The event may supply the type of a lock too.
    return field === 'locks' && template.startsWith('${') && !name.includes(':') ? `${name}:id` : name;
  });
}
