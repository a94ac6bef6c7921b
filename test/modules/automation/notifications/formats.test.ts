// The body of a Slack message.
import { bodyOf } from '../../../../src/modules/automation/notifications/formats.js';

type Text = { type: string; text: string };

it("keeps users' text plain and within Slack's limits", () => {
  const detail = `<!channel> *now* <https://other.example|here> ${'&'.repeat(950)}`;
  const items = [{ title: '<@U1>', detail, count: 2, at: '', page: '/runs/a', command: 'muster approvals' }];
  const notification = { id: 'a', rule: 'ops', event: 'task.dead', at: '', count: 1002, items } as const;
  const body = bodyOf('slack', notification, 'https://muster.example/ui/') as {
    text: string;
    blocks: { text?: Text; elements?: Text[] }[];
  };
  const [, section, link, footer] = body.blocks.flatMap(({ text, elements = [] }) => text ?? elements);
  expect(body.text).toBe('1,002 tasks failed permanently');
  expect(section!.type).toBe('plain_text');
  expect(section!.text).toMatch(/^2 × &lt;@U1&gt;\n&lt;!channel&gt; [^<>]*&amp;…$/);
  expect(section!.text.length).toBeLessThanOrEqual(3000);
  expect(link!.text).toBe('<https://muster.example/ui/runs/a|Open in the dashboard>');
  expect(footer!.text).toContain('1,000 more');
});
