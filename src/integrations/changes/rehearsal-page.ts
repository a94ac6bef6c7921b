// The report of a rehearsal as one HTML file. It has no script and loads nothing. Cases are collapsed, so a browser lays
// out only those that the reader opens.
import { hash } from 'node:crypto';
import { clip } from '../../base/clip.js';
import { type Html, html } from '../../base/html.js';
import { isRecord } from '../../base/is-record.js';
import { canonical } from '../../base/json/digest.js';
import { redactPayload } from '../../base/telemetry/redact.js';
import { count, list } from '../../base/wording.js';
import { decisionText } from '../../core/adapter/trials.js';
import {
  type Action,
  GROUPS,
  type Group,
  type RehearsalReport,
  type RehearsedCall,
  type RehearsedCase,
  type Take,
} from './contract.js';
import { numberText } from './lines.js';
import { STYLE } from './rehearsal-style.js';
import {
  amountsText,
  GROUP_TITLES,
  headline,
  summaryColumns,
  summaryNotes,
  summaryRows,
  thresholdText,
} from './rehearsal-summary.js';
import { judgeRehearsal, type Verdict } from './thresholds.js';

/** These bound the size of a case. `--json` has the rest. */
const MAX_TEXT = 4000;
const MAX_ITEMS = 50;
/** Of a group. A browser's search also finds the cases in the collapsed rest. */
const MAX_LISTED = 20;

export function rehearsalPage(given: RehearsalReport, verdict: Verdict = judgeRehearsal(given)): string {
  // The file is meant to be shared.
  const report = redactPayload(given) as RehearsalReport;
  const title = `Rehearsal of ${list(report.types)}`;
  const policy = `default-src 'none'; style-src 'sha256-${hash('sha256', STYLE.markup, 'base64')}'; base-uri 'none'; form-action 'none'`;
  return html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="content-security-policy" content="${policy}">
<title>${title} · Muster</title>
<style>${STYLE}</style>
<main>
<h1>${title}</h1>
<p class="headline">${unbroken(headline(report))}</p>
${report.cases.length > 0 && summary(report)}
${verdict.thresholds.map((one) => html`<p class="threshold ${one.passed ? 'same' : 'refused'}">${unbroken(thresholdText(one))}</p>`)}
${GROUPS.map((group) => section(group, report))}
</main>
</html>
`.markup;
}

function summary(report: RehearsalReport): Html {
  let x = 0;
  const bar = GROUPS.map((group) => {
    const width = report.groups[group];
    x += width;
    return html`<rect class="${group}" x="${x - width}" width="${width}" height="1"/>`;
  });
  const rows = summaryRows(report).map(({ title, group, cells }) => {
    const name = group !== undefined && report.groups[group] > 0 ? html`<a href="#${group}">${title}</a>` : title;
    return html`<tr><th scope="row">${group && html`<span class="dot ${group}"></span>`}${name}</th>${cells.map((cell) => html`<td>${unbroken(cell)}</td>`)}</tr>`;
  });
  return html`<svg class="bar" viewBox="0 0 ${x} 1" preserveAspectRatio="none" aria-hidden="true">${bar}</svg>
<div class="summary">
<table><tr><td></td>${summaryColumns(report).map((name) => html`<th scope="col">${name}</th>`)}</tr>${rows}</table>
<div class="soft">${summaryNotes(report).map((note) => html`<p>${note}</p>`)}</div>
</div>`;
}

function section(group: Group, report: RehearsalReport): Html | false {
  const cases = report.cases.filter(({ rehearsed }) => rehearsed.group === group);
  const shown = cases.map((one, index) => caseOf(one, index === 0 && (group === 'refused' || group === 'different')));
  const rest = shown.slice(MAX_LISTED);
  return (
    cases.length > 0 &&
    html`<section id="${group}">
<h2><span class="dot ${group}"></span>${GROUP_TITLES[group]} <span class="soft">${numberText(cases.length)}</span></h2>
${shown.slice(0, MAX_LISTED)}
${rest.length > 0 && html`<details class="rest"><summary>${count(rest.length, 'more case')}</summary>${rest}</details>`}
</section>`
  );
}

function caseOf(one: RehearsedCase, isOpen: boolean): Html {
  const { id, type, input, recorded, rehearsed, baseline } = one;
  const takes: readonly (readonly [string, Take])[] = [
    ['Recorded', recorded],
    ['New code', rehearsed],
    ...(baseline === undefined ? [] : [['Baseline', baseline] as const]),
  ];
  /** The record is compared with the new code, and each rehearsed take with the record. */
  const row = (title: string, cell: (take: Take, other: Take) => Html | false): Html | false => {
    const cells = takes.map(([, take]) => cell(take, take === recorded ? rehearsed : recorded));
    return (
      cells.some(Boolean) &&
      html`<h3>${title}</h3><div class="sides">${cells.map(
        (content, index) => html`<div><h4>${takes[index]![0]}</h4>${content || html`<p class="soft">None</p>`}</div>`,
      )}</div>`
    );
  };
  const { reason } = rehearsed;
  return html`<details class="case"${isOpen && html` open`}>
<summary><span class="request">${clip(valueText(input), 200)}</span><code class="soft">${id}</code>${
    reason !== '' && html`<span class="reason ${rehearsed.group}">${clip(reason, 500)}</span>`
  }</summary>
<div class="body">
<h3>Input <code>${type}</code></h3><pre>${valueText(input)}</pre>
<div class="sides titles" aria-hidden="true">${takes.map(([name]) => html`<div>${name}</div>`)}</div>
${row('Outcome', (take) => outcome(take, take === recorded ? undefined : (take as typeof rehearsed).group))}
${row('Actions', actionsOf)}
${row('Model answers', ({ calls }, other) => items(calls, (call) => callOf(call, other !== rehearsed)))}
${row('Output', ({ output }, other) => output !== undefined && html`<pre>${marked(output, other.output)}</pre>`)}
${row('Instructions', ({ instructions }, other) => instructions !== undefined && html`<p class="text">${marked(instructions, other.instructions)}</p>`)}
</div>
</details>
`;
}

function outcome({ cost, score, error }: Take, group: Group | undefined): Html {
  const facts = [amountsText(cost), score === undefined ? '' : `score ${numberText(score)}`].filter(Boolean);
  return html`<p><b class="${group}">${group === undefined ? 'As it happened' : GROUP_TITLES[group]}</b></p>${
    facts.length > 0 && html`<p class="soft">${facts.join(' · ')}</p>`
  }${error !== undefined && html`<pre>${valueText(error)}</pre>`}`;
}

function items<T>(all: readonly T[], show: (item: T) => Html): Html | false {
  const rest = all.length - MAX_ITEMS;
  return (
    all.length > 0 &&
    html`<ol>${all.slice(0, MAX_ITEMS).map(show)}</ol>${rest > 0 && html`<p class="soft">and ${numberText(rest)} more</p>`}`
  );
}

const DIFFERENCES = { unrecorded: 'not in the record, not run', omitted: 'omitted' } as const;

function actionsOf(take: Take, other: Take): Html | false {
  const [own, others] = [unmatched(take, other), unmatched(other, take)];
  return items(take.actions, (action) =>
    actionOf(action, own.includes(action) ? others.find(({ name }) => name === action.name) : undefined),
  );
}

/** The actions that only `take` took with that input. */
function unmatched(take: Take, other: Take): Action[] {
  const takenIn = ({ actions }: Take): Action[] => actions.filter(({ difference }) => difference !== 'omitted');
  const keyOf = ({ name, input }: Action): string => canonical([name, input]);
  const known = new Set(takenIn(other).map(keyOf));
  return takenIn(take).filter((action) => !known.has(keyOf(action)));
}

/** `counterpart`: the same action on the other side, with another input. */
function actionOf({ kind, name, input, decision, difference }: Action, counterpart: Action | undefined): Html {
  return html`<li class="${difference}"><b>${name}</b> <span class="soft">${kind}</span>${
    difference && html` <span class="tag">${DIFFERENCES[difference]}</span>`
  }${input !== undefined && html`<pre>${marked(input, counterpart?.input)}</pre>`}${
    decision &&
    html`<p class="text decision ${decision.outcome === 'approved' ? 'same' : 'refused'}">${valueText(decisionText(decision))}</p>`
  }</li>`;
}

function callOf({ model, text, tools, cost, live }: RehearsedCall, isRehearsed: boolean): Html {
  const facts = [model, amountsText(cost), isRehearsed ? (live ? 'live' : 'from the record') : ''].filter(Boolean);
  return html`<li><p class="soft">${facts.join(' · ')}</p>${text !== '' && html`<p class="text">${valueText(text)}</p>`}${
    tools.length > 0 && html`<p>Calls <b>${tools.join(', ')}</b></p>`
  }</li>`;
}

/** A string as it is, an object with one field per line, and anything else as JSON. */
function valueText(value: unknown): string {
  const json = (inner: unknown): string => JSON.stringify(inner, undefined, 2) ?? '';
  if (typeof value === 'string') return clip(value, MAX_TEXT);
  const fields = isRecord(value) ? Object.entries(value) : [];
  return clip(fields.map(([name, inner]) => `${name}: ${json(inner)}`).join('\n') || json(value), MAX_TEXT);
}

/** Keeps a percent sign on the line of its number. */
const unbroken = (text: string): string => text.replaceAll(' %', '\u00a0%');

/** Marks the lines and sentences that the other value lacks. */
function marked(value: unknown, other: unknown): Html {
  if (other === undefined) return html`${valueText(value)}`;
  const partsOf = (whole: unknown): string[] => valueText(whole).split(/(\n\s*|(?<=[.!?]) +)/);
  // The last field of a JSON object has no comma.
  const keyOf = (part: string): string => part.trim().replace(/,$/, '');
  const known = new Set(['', ...partsOf(other).map(keyOf)]);
  return html`${partsOf(value).map((part) => (known.has(keyOf(part)) ? part : html`<mark>${part}</mark>`))}`;
}
