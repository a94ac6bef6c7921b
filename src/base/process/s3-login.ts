// Chooses the source of the credentials for a bucket. Invariant: a credentials service is contacted only if a setting
// selects it, so a process without such settings never probes a metadata address.
import { InvalidConfig } from '../errors/errors.js';
import { plaintextHosts } from '../net/loopback.js';

/** The settings that choose a login. */
type S3Settings = Readonly<Partial<Record<`AWS_${string}` | 'MUSTER_INSECURE', string>>> & {
  readonly AWS_REGION: string;
};

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

export type S3Login =
  | { readonly kind: 'key'; readonly credentials: S3Credentials }
  | {
      readonly kind: 'web identity';
      readonly url: string;
      readonly tokenFile: string;
      readonly arn: string;
      readonly session: string;
    }
  | {
      readonly kind: 'container';
      readonly url: string;
      readonly token: string | undefined;
      readonly tokenFile: string | undefined;
    }
  | { readonly kind: 'instance'; readonly url: string };

/** ECS sets only the path of its service. */
const ECS_ORIGIN = 'http://169.254.170.2';
/** The services of ECS, EKS and EC2 have no TLS. Their addresses do not leave the machine. */
const LINK_LOCAL = /^(169\.254\.\d+\.\d+|\[fd00:ec2::\w+\])$/;

/** The first source that is configured, in the order of Amazon's SDKs. Throws INVALID_CONFIG. */
export function s3Login(config: S3Settings): S3Login {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = config;
  const checked = (name: string, url: string): string => {
    if (!/^https?:\/\/[^@#]+$/.test(url) || !URL.canParse(url))
      throw InvalidConfig(`${name} must be an http:// or https:// URL without a login`);
    if (config.MUSTER_INSECURE !== 'allow' && !LINK_LOCAL.test(new URL(url).hostname) && plaintextHosts(url).length > 0)
      throw InvalidConfig(`${name} would receive credentials from another machine without TLS; use https://`);
    return url;
  };
  if (accessKeyId !== undefined && secretAccessKey !== undefined)
    return { kind: 'key', credentials: { accessKeyId, secretAccessKey, sessionToken: config.AWS_SESSION_TOKEN } };
  // Half a key is a mistake, and a role might have other permissions.
  if ((accessKeyId ?? secretAccessKey) !== undefined) throw noLogin();

  const { AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile, AWS_ROLE_ARN: arn, AWS_REGION: region } = config;
  if (tokenFile !== undefined) {
    if (arn === undefined) throw InvalidConfig('AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN');
    const amazon = `https://sts.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
    const url = checked('AWS_ENDPOINT_URL_STS', config.AWS_ENDPOINT_URL_STS ?? config.AWS_ENDPOINT_URL ?? amazon);
    return { kind: 'web identity', url, tokenFile, arn, session: config.AWS_ROLE_SESSION_NAME ?? 'muster' };
  }

  const { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: path, AWS_CONTAINER_CREDENTIALS_FULL_URI: full } = config;
  if (path?.startsWith('/') === false) throw InvalidConfig('AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with /');
  const container = path === undefined ? full : ECS_ORIGIN + path;
  if (container !== undefined)
    return {
      kind: 'container',
      url: checked('AWS_CONTAINER_CREDENTIALS_FULL_URI', container),
      token: config.AWS_CONTAINER_AUTHORIZATION_TOKEN,
      tokenFile: config.AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE,
    };

  const instance = config.AWS_EC2_METADATA_SERVICE_ENDPOINT;
  if (instance === undefined) throw noLogin();
  return { kind: 'instance', url: checked('AWS_EC2_METADATA_SERVICE_ENDPOINT', instance).replace(/\/+$/, '') };
}

const noLogin = () =>
  InvalidConfig(
    'MUSTER_BLOBS names a bucket, which needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither of them and ' +
      'the settings of a role (docs/guides/large-values.md)',
  );
