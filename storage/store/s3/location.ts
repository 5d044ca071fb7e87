// Where the requests for a bucket go, by its address and by Amazon's variables.
import { MoldauError } from '../../../protocol/failure.ts'
import { parseEndpoint, parseRegion, type S3Address } from '../address.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export interface BucketLocation {
  readonly origin: string
  /** What precedes `/KEY` in the path. */
  readonly base: string
}

export const DEFAULT_REGION = 'us-east-1'

/** The first of these variables that is not empty, as `read` understands it. Throws ERR_CONFIG. */
export function variable(
  env: Environment,
  names: readonly string[],
  read = (text: string) => text
): string | undefined {
  const name = names.find(each => env[each]?.trim())
  try {
    return name === undefined ? undefined : read(env[name]!.trim())
  } catch (error) {
    throw new MoldauError('ERR_CONFIG', `${name}: ${(error as Error).message}`)
  }
}

/** Adds what the address leaves open. */
export function withVariables(address: S3Address, env: Environment): S3Address {
  const endpoint = address.endpoint ?? variable(env, ['AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL'], parseEndpoint)
  const region = address.region ?? variable(env, ['AWS_REGION', 'AWS_DEFAULT_REGION'], parseRegion)
  const authorityFile = address.authorityFile ?? variable(env, ['AWS_CA_BUNDLE'])
  return {
    ...address,
    ...(endpoint && { endpoint }),
    ...(region && { region }),
    ...(authorityFile && { authorityFile })
  }
}

export function amazonOrigin(service: 's3' | 'sts', region: string): string {
  return `https://${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`
}

/** The region in the address of one of Amazon's servers, or empty. A redirect is never followed as it is, because the
 *  request would take records and a session token to any host. */
export function regionIn(url = ''): string {
  const hostname = URL.canParse(url) ? new URL(url).hostname : ''
  return /(?:^|\.)s3[.-](?:dualstack\.)?([a-z]{2}-[a-z-]+-\d+)\.amazonaws\.com(?:\.cn)?$/.exec(hostname)?.[1] ?? ''
}

export function locationOf({ bucket, endpoint, pathStyle }: S3Address, region: string): BucketLocation {
  const { protocol, host, hostname, pathname } = new URL(endpoint ?? amazonOrigin('s3', region))
  const base = pathname.replace(/\/$/, '')
  // A certificate for *.HOST does not cover a name with dots.
  const fitsHost = /^[a-z\d-]+$/.test(bucket) && /^s3[.-].*amazonaws\.com(\.cn)?$/.test(hostname)
  const isAddress = /^[\d.]+$|^\[/.test(hostname)
  if (isAddress || (pathStyle ?? !fitsHost)) return { origin: `${protocol}//${host}`, base: `${base}/${bucket}` }
  return { origin: `${protocol}//${bucket}.${host}`, base }
}
