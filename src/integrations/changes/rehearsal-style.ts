// The style sheet of the rehearsal page. The colors are those of the dashboard.
import { html } from '../../base/html.js';

export const STYLE = html`
:root {
  color-scheme: light dark;
  --ground: light-dark(#f2f5f4, #0f1413);
  --sheet: light-dark(#fff, #171e1c);
  --ink: light-dark(#14201d, #e5ecea);
  --soft: light-dark(#54625e, #98a6a1);
  --line: light-dark(#d5ddda, #2c3734);
  --mark: light-dark(#fbe9b7, #4a3c14);
}
.same { color: light-dark(#26704f, #62b690) }
.refused { color: light-dark(#bd2f19, #f7866f) }
.different, .tag { color: light-dark(#875700, #e0b052) }
.failed { color: light-dark(#713db2, #bf97f0) }
.skipped, .soft { color: var(--soft) }

* { box-sizing: border-box; margin: 0 }
body {
  background: var(--ground);
  color: var(--ink);
  font: 15px / 1.45 system-ui, sans-serif;
  font-variant-numeric: tabular-nums;
  overflow-wrap: anywhere;
}
main { max-width: 1240px; margin: 0 auto; padding: 36px clamp(12px, 3vw, 32px) 64px }
a { color: inherit; text-decoration-color: var(--line); text-underline-offset: 3px }
b, th, h1, h2, h3, h4 { font-weight: 600 }
code, pre { font: 13px / 1.5 ui-monospace, monospace }
pre, .text { white-space: pre-wrap }
mark { background: var(--mark); color: var(--ink); border-radius: 2px }

h1 { font-size: 15px; color: var(--soft) }
.headline { max-width: 46em; margin: 6px 0 22px; font-size: clamp(19px, 2.4vw, 26px); font-weight: 600; line-height: 1.3 }
.bar { display: block; width: 100%; height: 10px; border-radius: 5px }
.bar rect { fill: currentColor }
.dot { display: inline-block; width: 10px; height: 10px; margin-right: 8px; border-radius: 50%; background: currentColor }
.summary { display: flex; flex-wrap: wrap; gap: 16px 48px; margin: 18px 0 }
.summary table { flex: 3 1 560px; border-collapse: collapse; overflow-wrap: normal }
.summary div { flex: 1 1 280px; align-self: end; font-size: 14px }
.summary p + p { margin-top: 6px }
th, td { padding: 6px 0 6px 16px; border-bottom: 1px solid var(--line); text-align: right }
th[scope="row"] { padding-left: 0; font-weight: 400; text-align: left }
.threshold { margin-top: 6px; padding-left: 10px; border-left: 3px solid; font-weight: 600 }

h2 { margin: 40px 0 10px; font-size: 18px }
h2 .soft { margin-left: 4px; font-weight: 400 }
summary { position: relative; padding: 9px 14px 9px 32px; cursor: pointer; display: grid; grid-template-columns: minmax(0, 1fr) auto; gap: 2px 24px; align-items: baseline }
summary::-webkit-details-marker { display: none }
summary::before { content: ""; position: absolute; top: 16px; left: 13px; width: 7px; height: 7px; border: solid var(--soft); border-width: 0 2px 2px 0; rotate: -45deg }
[open] > summary::before { rotate: 45deg }
.case { margin-top: 6px; background: var(--sheet); border: 1px solid var(--line); border-radius: 8px }
.request { overflow: hidden; text-overflow: ellipsis; white-space: nowrap }
.reason { grid-column: 1 / -1; font-size: 14px }
.body { padding: 0 14px 16px; border-top: 1px solid var(--line) }
h3 { margin: 16px 0 6px; color: var(--soft); font-size: 12px; letter-spacing: .05em; text-transform: uppercase }
h3 code { margin-left: 6px; letter-spacing: 0; text-transform: none }
.sides { display: grid; grid-auto-flow: column; grid-auto-columns: minmax(0, 1fr); gap: 12px 24px }
.titles { position: sticky; top: 0; margin-top: 12px; padding: 8px 0; background: var(--sheet); border-bottom: 2px solid var(--ink); font-weight: 600 }
ol { padding: 0; list-style: none }
li { padding: 2px 0 2px 10px; border-left: 3px solid var(--line) }
li + li { margin-top: 8px }
li .soft, .tag { font-size: 13px }
.tag { padding: 0 7px; border: 1px solid; border-radius: 10px; white-space: nowrap }
.unrecorded, .omitted { border-color: light-dark(#875700, #e0b052) }
.omitted { border-left-style: dotted }
.omitted > b { text-decoration: line-through }
.decision { font-weight: 600 }
.decision::first-letter { text-transform: uppercase }

@media (width > 760px) {
  h4 { position: absolute; clip-path: inset(50%) }
}
@media (width <= 760px) {
  summary { grid-template-columns: minmax(0, 1fr) }
  h2 { font-size: 16px }
  .summary table { font-size: 14px }
  .sides { grid-auto-flow: row }
  .titles { display: none }
  .body h3 { padding-top: 12px; border-top: 1px solid var(--line) }
  .body h3:first-child { padding-top: 0; border-top: 0 }
  h4 { margin-bottom: 2px; font-size: 13px }
}
`;
