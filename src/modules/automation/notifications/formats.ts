// The bodies of notifications: a Slack message, a Linear issue, or the JSON of a webhook. Links only open pages of the dashboard.
import { clip } from '../../../base/clip.js';
import type { Notification } from './contract.js';

/** Slack's limit for the text of a section. */
const MAX_SECTION = 3000;

const HEADLINES: Readonly<Record<Notification['event'], readonly [one: string, several: string]>> = {
  'approval.requested': ['request is waiting for approval', 'requests are waiting for approval'],
  'task.dead': ['task failed permanently', 'tasks failed permanently'],
  'breaker.opened': ['circuit breaker opened', 'circuit breakers opened'],
  'budget.spent': ['budget is spent', 'budgets are spent'],
  'run.finished': ['run has finished', 'runs have finished'],
  'notification.test': ['test notification', 'test notifications'],
};

const headlineOf = ({ event, count }: Notification): string =>
  `${count.toLocaleString('en-US')} ${HEADLINES[event][count === 1 ? 0 : 1]}`;

/** `dashboard` is MUSTER_DASHBOARD_URL. */
export function bodyOf(format: 'slack' | 'webhook', notification: Notification, dashboard?: string): object {
  return (format === 'slack' ? slackBody : webhookBody)(notification, urlsIn(dashboard));
}

type UrlOf = (page: string) => string | undefined;

function urlsIn(dashboard: string | undefined): UrlOf {
  const base = dashboard?.replace(/(\/ui)?\/*$/, '/ui');
  return (page) => base && base + page;
}

function footerOf({ count, items, rule }: Notification): string {
  const omitted = count - items.reduce((sum, item) => sum + item.count, 0);
  return `${omitted > 0 ? `${omitted.toLocaleString('en-US')} more are not listed. ` : ''}Muster rule: ${rule}`;
}

const textOf = ({ title, detail, count }: Notification['items'][number]): string =>
  [count === 1 ? title : `${count.toLocaleString('en-US')} × ${title}`, ...(detail ? [detail] : [])].join('\n');

/** Users' text appears only in code blocks, in which Linear interprets no mention, link or markup. */
export function linearIssue(notification: Notification, dashboard?: string): { title: string; description: string } {
  const parts = notification.items.flatMap((item) => {
    const url = urlsIn(dashboard)(item.page)?.replace(/[\s()<>]/g, (char) => `%${Buffer.from(char).toString('hex')}`);
    return [fenced(textOf(item)), url ? `[Open in the dashboard](${url})` : fenced(item.command)];
  });
  return { title: `Muster: ${headlineOf(notification)}`, description: [...parts, footerOf(notification)].join('\n\n') };
}

function fenced(text: string): string {
  const fence = '`'.repeat(Math.max(2, ...(text.match(/`+/g) ?? []).map(({ length }) => length)) + 1);
  return `${fence}\n${text}\n${fence}`;
}

function webhookBody(notification: Notification, urlOf: UrlOf): object {
  const { id, rule, event, at, count } = notification;
  const items = notification.items.map(({ page, ...item }) => ({ ...item, url: urlOf(page) }));
  return { type: event, timestamp: at, data: { id, rule, summary: headlineOf(notification), count, items } };
}

/** Users' text appears only as `plain_text`, in which Slack interprets no mention, link or markup. */
function slackBody(notification: Notification, urlOf: UrlOf): object {
  const headline = headlineOf(notification);
  const blocks = notification.items.flatMap((item) => {
    const url = urlOf(item.page);
    const link = url && { type: 'mrkdwn', text: `<${escaped(url)}|Open in the dashboard>`, verbatim: true };
    return [
      { type: 'section', text: plain(textOf(item)) },
      { type: 'context', elements: [link ?? plain(item.command)] },
    ];
  });
  const footer = footerOf(notification);
  return {
    text: headline,
    unfurl_links: false,
    unfurl_media: false,
    blocks: [{ type: 'header', text: plain(headline) }, ...blocks, { type: 'context', elements: [plain(footer)] }],
  };
}

const escaped = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

function plain(text: string): object {
  // Shortening may have cut an entity.
  return { type: 'plain_text', text: clip(escaped(text), MAX_SECTION).replace(/&[a-z]*…$/, '…'), emoji: false };
}
