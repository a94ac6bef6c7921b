// The sections of a user guide: the user-facing parts of the README, the programs' --help output and the examples.
import { extname } from 'node:path';
import { type CommandResult, runCommand } from 'muster/repositories';
import { provideDependencies } from './dependencies.js';
import { fenced } from './docs-markdown.js';
import { type GuideSource, type Section, textOf } from './guide-source.js';
import { blocksOf } from './markdown-blocks.js';
import { definitionsOf, type Heading, headingsOf, rewriteLinks } from './markdown-links.js';
import { inside } from './paths.js';
import { code } from './review-report.js';

const maxPrograms = 5;
const maxExamples = 20;
const maxLines = 200;
const helpMs = 10_000;
/** Matches the whole title of a README section that is not meant for users. */
const forOthers =
  /^\W*(?:licen[cs](?:e|ing)|contribut(?:e|ing|ors?|ions?)|how to contribute|develop(?:ing|ment)?|change ?log|authors?|credits?|deploy(?:ing|ment)?|badges?|(?:running (?:the )?)?test(?:s|ing)?)\W*$/i;
const example = /^examples?\/.+\.(?:[cm]?[jt]sx?|py|sh|go|rb|ya?ml|json|md)$/;

export async function userSections(source: GuideSource): Promise<readonly Section[]> {
  return [...(await readmeSections(source)), ...(await helpSection(source)), ...(await exampleSection(source))];
}

async function readmeSections({ checkout, files, linksOf }: GuideSource): Promise<Section[]> {
  const file = files.find((name) => /^readme(?:\.md|\.markdown|\.txt)?$/i.test(name));
  const text = file === undefined ? undefined : await textOf(checkout, file);
  if (text === undefined) return [];
  const headings = headingsOf(text).values();
  const sections = [{ title: 'Overview', isKept: true, lines: [] as string[], anchors: [''] }];
  for (const { text: lines, heading } of blocksOf(text)) {
    const section = sections.at(-1)!;
    const shown: Heading | undefined = heading && headings.next().value;
    if (!heading?.isTop || heading.level > 2) {
      section.lines.push(lines);
      if (shown !== undefined) section.anchors.push(shown.anchor);
    } else if (heading.level === 1 && sections.length === 1 && section.anchors[0] === '') {
      // The guide has its own title.
      section.anchors[0] = shown!.anchor;
      section.lines.push('');
    } else
      sections.push({
        title: heading.title,
        isKept: !forOthers.test(shown!.text),
        lines: [],
        anchors: [shown!.anchor],
      });
  }
  const definitions = definitionsOf(text);
  const relinked = (markdown: string): string => rewriteLinks(markdown, linksOf(file!), definitions);
  return sections
    .filter(({ isKept }) => isKept)
    .map(({ title, lines, anchors }) => ({
      title: relinked(`## ${title}`).slice(3),
      // Indentation marks code, so only blank lines are removed.
      body: relinked(lines.join('\n'))
        .replace(/^\s*\n/, '')
        .trimEnd(),
      anchors,
    }))
    .filter(({ body }) => body !== '');
}

async function helpSection({ repo, copy, manifest, signal }: GuideSource): Promise<Section[]> {
  const { bin = {}, name = 'program' } = manifest;
  const programs = Object.entries(typeof bin === 'string' ? { [name.replace(/^.*\//, '')]: bin } : bin);
  if (programs.length === 0) return [];
  const checkout = await copy();
  await provideDependencies({ sourcePath: repo, checkout, install: false, signal });
  const parts = await Promise.all(
    programs.slice(0, maxPrograms).map(async ([program, file]) => {
      const help = await runCommand(process.execPath, [await inside(checkout, file), '--help'], {
        cwd: checkout,
        signal,
        timeoutMs: helpMs,
      });
      return `### ${code(program)}\n\n${helpText(help)}`;
    }),
  );
  return [{ title: 'Command line', body: parts.join('\n\n') }];
}

function helpText({ exitCode, stdout, output, timedOut }: CommandResult): string {
  if (exitCode === 0 && stdout.trim() !== '') return fenced(stdout.trim(), '');
  const errorLine = output.split('\n').find((line) => /error|cannot/i.test(line)) ?? `exit code ${exitCode}`;
  const why = timedOut ? `timed out after ${helpMs / 1000} s` : errorLine.trim().slice(0, 200);
  return `The help output could not be read: ${code(why)}.`;
}

async function exampleSection({ checkout, files }: GuideSource): Promise<Section[]> {
  const parts: string[] = [];
  for (const file of files.filter((name) => example.test(name)).slice(0, maxExamples)) {
    const text = await textOf(checkout, file);
    if (text === undefined) continue;
    const lines = text.trimEnd().split('\n');
    const rest = lines.length > maxLines ? [`\n${lines.length - maxLines} more lines are in the file.`] : [];
    parts.push(`### ${code(file)}`, fenced(lines.slice(0, maxLines).join('\n'), extname(file).slice(1)), ...rest);
  }
  return parts.length === 0 ? [] : [{ title: 'Examples', body: parts.join('\n\n') }];
}
