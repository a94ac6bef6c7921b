// Words the steps that keep their results when the input of their task is edited.
const MAX_NAMED = 10;

export function keptStepsText(steps: readonly string[]): string {
  const named = steps.slice(0, MAX_NAMED).map((name) => `'${name}'`);
  const more = steps.length > MAX_NAMED ? ` and ${steps.length - MAX_NAMED} more` : '';
  return `these recorded steps keep their results from the old input: ${named.join(', ')}${more}`;
}
