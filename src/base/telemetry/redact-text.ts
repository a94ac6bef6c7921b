// Redacts the secrets in a string. Errors use it too, so it cannot depend on redact.ts, which redacts errors.

export const REDACTED = '[redacted]';
/**
 * A name suggests a secret if it contains one of these. The same list applies to fields of objects and to `name=value`
 * in text.
 */
const SECRET_WORDS = [
  'passw(?:or)?d',
  'passphrase',
  'token(?!iz)',
  'secret(?!ar)',
  'authorization',
  'cookie',
  'credential',
  'api key',
  '(?:api|private|access|account|signing|encryption|master|subscription|license|openai|anthropic)[-_]?key',
  '(?:_pass|_auth|pwd)(?![\\w-])',
].join('|');
export const SECRET_NAME = new RegExp(SECRET_WORDS, 'i');
const LOGIN_FIELD = /(?<![\w-])((?:pass|auth)\\?["']?\s*:\s*)(?:\\".*?(?:\\"|$)|"[^"\\]*(?:\\.[^"\\]*)*"?|'[^']*'?)/gis;
const URL_CREDENTIALS = /([a-z][a-z0-9+.-]{0,30}:\/\/)(?:[^\s/?#@:"']*:(?:(?!:\/\/)[^\s"'])*@|[^\s/?#"']*@)/gi;
/** Names that are too common to be hidden anywhere but in the query of a URL. */
const URL_PARAMETER = /([?&](?:key|sig|(?:x-[a-z]{1,10}-)?signature)=)[^\s"'&#]+/gi;
const PRIVATE_KEY = /-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----.*?(?:-----END [A-Z ]{0,20}PRIVATE KEY-----|$)/gs;
/**
 * The closing quote is optional, since messages are truncated. Quotes are escaped in JSON that is nested in a string.
 */
const VALUE = [
  /\[redacted\]/,
  /\\".*?(?:\\"|$)/,
  /"[^"\\]*(?:\\.[^"\\]*)*"?/,
  /'[^']*'?/,
  /\[[^\]]*\]?/,
  /\{[^{}]*(?:\{[^{}]*\}[^{}]*)*\}?/,
  /[^\s"',;&)}\]]+/,
].map(({ source }) => source);
/**
 * A caller with an OIDC token is named 'token:SUBJECT'. That is not a secret after the prefix of an untrusted source or
 * of a guest's tenant, or in a field that holds a caller.
 */
const CALLER_IN_TEXT = String.raw`(?:(?<=(?<![\w-])(?:a2a|mcp):)|(?<=(?<![\w-])guest:))token:[^\s"']`;
/** Does not match the class of an error, as in 'TokenExpiredError: jwt expired'. */
const ASSIGNMENT = new RegExp(
  String.raw`(?!${CALLER_IN_TEXT})((?:${SECRET_WORDS})[\w-]{0,40})(?!(?:(?<=Error)|(?<=Exception)):)(\\?["']?\s*(?:=>|[=:])\s*)((?:(?:bearer|basic|token|api-?key|bot|negotiate)\s+)?(?:${VALUE.join('|')}))`,
  'gis',
);
/** Secrets without a separator after their name. The first group of each stays. */
const OTHER_FORMS = [
  // Options of a command line, which a failed child process has in its message.
  new RegExp(
    String.raw`(--[\w-]{0,40}(?:password|passphrase|token|secret|api-?key) +)(?!-)(?:${VALUE.join('|')})`,
    'gis',
  ),
  /(\s(?:-u|--user)[ =]["']?[^\s:"']{1,100}:)(?!\d+(?:\s|$))[^\s"']+/g,
  new RegExp(String.raw`(<[\w:-]{0,40}(?:${SECRET_WORDS})[\w-]{0,40}>)[^<]+(?=</)`, 'gi'),
  // Keys that their issuers mark with a prefix.
  /(\b)(?:sk-(?=[\w-]{0,80}\d)|[sr]k_live_|gh[opsu]_|github_pat_|glpat-|xox[abp]-|mss_)[\w-]{20,}/g,
  /(\b)(?:(?:hf|npm|gsk|r8|whsec|mst_[0-9a-z]{10})_|(?:xai|pplx|tvly)-|AIza)(?=[\w-]{0,80}[A-Z])(?=[\w-]{0,80}\d)[\w-]{30,}/g,
  // JSON Web Tokens.
  /()(?<![\w-])eyJ[\w-]{8,}\.eyJ[\w-]{8,}\.[\w-]*/g,
];
/** The cookies after the first one of a header. */
const MORE_COOKIES = /(cookie\s*[=:]\s*\[redacted\])(?:; ?[\w.-]+=[^\s"';]*)+/gi;
const BEARER = /\b(bearer|basic)\s+([a-z0-9._~+/=-]{8,})/gi;
/** As in 'Basic authentication failed'. */
const PLAIN_WORD = /^[A-Z]?[a-z]{1,17}\.*$/;
const COUNT = /^(\d{1,9}|AMOUNT)\.?$/;
/** Every form above contains one of these. Most strings of a payload do not, and task events redact each of them. */
const MAY_HAVE_SECRET = /[:=<]|--|[\w-]{20}|eyJ|bearer|basic/i;

/** For the Python package, whose copy `npm run generate` writes. Its `re` needs each lookbehind to have one length. */
export const SECRET_FORMS = {
  url_credentials: URL_CREDENTIALS,
  url_parameter: URL_PARAMETER,
  private_key: PRIVATE_KEY,
  assignment: ASSIGNMENT,
  more_cookies: MORE_COOKIES,
  bearer: BEARER,
  plain_word: PLAIN_WORD,
  count: COUNT,
  ...Object.fromEntries([LOGIN_FIELD, ...OTHER_FORMS].map((form, i) => [`other_${i}`, form])),
};

/**
 * Hides credentials in URLs, `name=value` secrets, private keys and bearer tokens. Redacting a string twice changes
 * nothing more.
 */
export function redactText(text: string): string {
  if (!MAY_HAVE_SECRET.test(text)) return text;
  let out = text;
  if (out.includes('://')) out = out.replace(URL_CREDENTIALS, `$1${REDACTED}@`);
  if (out.includes('=')) out = out.replace(URL_PARAMETER, `$1${REDACTED}`);
  if (out.includes('-----')) out = out.replace(PRIVATE_KEY, REDACTED);
  if (SECRET_NAME.test(out)) out = out.replace(ASSIGNMENT, redactAssignment).replace(MORE_COOKIES, '$1');
  for (const form of [LOGIN_FIELD, ...OTHER_FORMS]) out = out.replace(form, `$1${REDACTED}`);
  return out.replace(BEARER, (whole, scheme, value) => (PLAIN_WORD.test(value) ? whole : `${scheme} ${REDACTED}`));
}

/** `name` begins at the secret word. Keeps counts such as 'max_tokens: 500', and their placeholder in a hint. */
function redactAssignment(_: string, name: string, separator: string, value: string): string {
  const isCount = /^token./i.test(name) && COUNT.test(value);
  // Such as the usage of a model, `tokens: { spent: 5 }`.
  const hasOnlyCounts = /^tokens/i.test(name) && value.startsWith('{') && !/:\s*[^\s\d{]/.test(value);
  return name + separator + (isCount || hasOnlyCounts ? value : REDACTED);
}
