// The sources of credentials for S3, in Amazon's order. Each reads its files anew, because tokens are replaced. No
// message contains a key, a token, or the body of an answer that may have one.
import path from 'node:path'
import { MoldauError } from '../../../protocol/failure.ts'
import { parseEndpoint } from '../address.ts'
import { storeFailure } from '../calls.ts'
import type { HttpAnswer } from './http-client.ts'
import { amazonOrigin, type Environment, variable } from './location.ts'
import { textOf } from './xml.ts'

export interface Keys {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
}

export interface Credentials extends Keys {
  /** For messages. */
  readonly source: string
  /** Infinity for keys that do not expire. */
  readonly expiresMs: number
}

export interface CredentialOptions {
  /** From the settings. */
  readonly keys: { readonly [K in keyof Keys]?: string | undefined }
  readonly asksInstance: boolean
  readonly env: Environment
  /** Null if the file is missing. */
  readText(file: string): Promise<string | null>
}

export interface SourceOptions extends CredentialOptions {
  readonly region: string
  ask(method: string, url: URL, headers: Record<string, string>, body?: string): Promise<HttpAnswer>
}

const SETTINGS = ['moldau.remote.store.access.key.id', 'moldau.remote.store.secret.access.key'] as const
const VARIABLES = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'] as const
const CONTAINER_AGENT = 'http://169.254.170.2'
const INSTANCE_SERVICE = 'http://169.254.169.254'
/** Without TLS, the container's token goes only to this machine and to the agents of ECS and EKS. */
const LOCAL_HOST = /^(localhost|127(\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/

export async function findCredentials(o: SourceOptions): Promise<Credentials> {
  const [accessKeyId, secretAccessKey, sessionToken] = [...VARIABLES, 'AWS_SESSION_TOKEN'].map(name => o.env[name])
  const found =
    fixed(o.keys, SETTINGS) ??
    fixed({ accessKeyId, secretAccessKey, sessionToken }, VARIABLES) ??
    (await ofProfile(o)) ??
    (await ofWebIdentity(o)) ??
    (await ofContainer(o)) ??
    (await ofInstance(o))
  if (found !== null) return found
  const profile = variable(o.env, ['AWS_PROFILE'])
  if (profile !== undefined)
    throw storeFailure(`AWS_PROFILE: the profile ${profile} has no keys in ${profileFile(o.env) ?? '.aws/credentials'}`)
  throw storeFailure(
    `there are no credentials; set ${SETTINGS.join(' and ')}, or ${VARIABLES.join(' and ')}, or on EC2 moldau.remote.store.instance.metadata.enable=true`
  )
}

function fixed(keys: CredentialOptions['keys'], names: readonly [string, string]): Credentials | null {
  const accessKeyId = keys.accessKeyId?.trim()
  const secretAccessKey = keys.secretAccessKey?.trim()
  if (!accessKeyId && !secretAccessKey) return null
  if (!accessKeyId || !secretAccessKey) throw storeFailure(`${names.join(' and ')} are needed together`)
  const sessionToken = keys.sessionToken?.trim() || undefined
  return { accessKeyId, secretAccessKey, sessionToken, source: names[0], expiresMs: Infinity }
}

async function ofProfile({ env, readText }: SourceOptions): Promise<Credentials | null> {
  const named = variable(env, ['AWS_SHARED_CREDENTIALS_FILE'])
  const file = profileFile(env)
  const profile = variable(env, ['AWS_PROFILE'])
  // A process often runs as a user who may not read the home directory that it has inherited.
  const text = file ? await readText(file).catch(error => (named || profile ? Promise.reject(error) : null)) : null
  const values = sectionOf(text ?? '', profile ?? 'default')
  const [accessKeyId, secretAccessKey, sessionToken] = ['access_key_id', 'secret_access_key', 'session_token'].map(
    name => values.get(`aws_${name}`)
  )
  const names = [`aws_access_key_id in ${file}`, 'aws_secret_access_key'] as const
  return fixed({ accessKeyId, secretAccessKey, sessionToken }, names)
}

function profileFile(env: Environment): string | undefined {
  const home = variable(env, ['HOME', 'USERPROFILE'])
  return variable(env, ['AWS_SHARED_CREDENTIALS_FILE']) ?? (home && path.join(home, '.aws', 'credentials'))
}

function sectionOf(text: string, wanted: string): Map<string, string> {
  const values = new Map<string, string>()
  let section = ''
  for (const line of text.split(/[\r\n]+/).map(each => each.replace(/(^|\s)[#;].*/, '').trim())) {
    section = /^\[(.*)\]$/.exec(line)?.[1]?.trim() ?? section
    const [, name, , value = ''] = /^(\w+)\s*[=:]\s*(["']?)(.*)\2$/.exec(line) ?? []
    if (name !== undefined && section === wanted) values.set(name.toLowerCase(), value)
  }
  return values
}

async function ofWebIdentity(o: SourceOptions): Promise<Credentials | null> {
  const token = await tokenIn(o, 'AWS_WEB_IDENTITY_TOKEN_FILE')
  if (token === undefined) return null
  const role = variable(o.env, ['AWS_ROLE_ARN'])
  if (role === undefined) throw storeFailure('AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN')
  const endpoint = variable(o.env, ['AWS_ENDPOINT_URL_STS', 'AWS_ENDPOINT_URL'], parseEndpoint)
  const url = new URL(endpoint ?? amazonOrigin('sts', o.region))
  const form = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: role,
    RoleSessionName: variable(o.env, ['AWS_ROLE_SESSION_NAME']) ?? 'moldau',
    WebIdentityToken: token
  })
  const { status, body } = await o.ask('POST', url, { 'content-type': 'application/x-www-form-urlencoded' }, `${form}`)
  const xml = body.toString()
  const source = `web identity for ${role} at ${url.origin}`
  if (status !== 200) throw refusalOf(source, status, textOf(xml, 'Code').replace(/\W/g, '').slice(0, 64))
  return temporary(source, name => textOf(xml, name === 'Token' ? 'SessionToken' : name))
}

/** Null if the variables name no endpoint. */
export function containerUrl(env: Environment): URL | null {
  const relative = variable(env, ['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'])?.replace(/^\/?/, '/')
  const text = relative ? `${CONTAINER_AGENT}${relative}` : variable(env, ['AWS_CONTAINER_CREDENTIALS_FULL_URI'])
  if (text === undefined) return null
  const url = URL.canParse(text) ? new URL(text) : null
  if (url?.protocol === 'https:' || (url?.protocol === 'http:' && LOCAL_HOST.test(url.hostname))) return url
  throw storeFailure("AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, or name this machine or the container's agent")
}

async function ofContainer(o: SourceOptions): Promise<Credentials | null> {
  const url = containerUrl(o.env)
  if (url === null) return null
  const authorization =
    (await tokenIn(o, 'AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE')) ??
    variable(o.env, ['AWS_CONTAINER_AUTHORIZATION_TOKEN'])
  const source = `the container's endpoint ${url.origin}`
  return inJson(source, bodyOf(source, await o.ask('GET', url, authorization ? { authorization } : {})))
}

/** Version 2 of the service, which wants a session. */
async function ofInstance({ asksInstance, env, ask }: SourceOptions): Promise<Credentials | null> {
  if (!asksInstance) return null
  if (variable(env, ['AWS_EC2_METADATA_DISABLED'])?.toLowerCase() === 'true')
    throw storeFailure('there are no credentials, and AWS_EC2_METADATA_DISABLED forbids asking the instance')
  const origin = variable(env, ['AWS_EC2_METADATA_SERVICE_ENDPOINT'], parseEndpoint) ?? INSTANCE_SERVICE
  const source = `the instance's metadata service ${origin}`
  const text = async (method: string, place: string, headers: Record<string, string>) =>
    bodyOf(source, await ask(method, new URL(`${origin}/latest/${place}`), headers))
  const token = await text('PUT', 'api/token', { 'x-aws-ec2-metadata-token-ttl-seconds': '300' })
  const roles = 'meta-data/iam/security-credentials/'
  const session = { 'x-aws-ec2-metadata-token': token }
  const [role] = (await text('GET', roles, session)).split(/\s/)
  return inJson(source, await text('GET', `${roles}${role}`, session))
}

async function tokenIn({ env, readText }: SourceOptions, name: string): Promise<string | undefined> {
  const file = variable(env, [name])
  if (file === undefined) return undefined
  const token = (await readText(file))?.trim()
  if (!token) throw storeFailure(`${name}: the file is ${token === undefined ? 'missing' : 'empty'}`)
  if (/[^ -~]/.test(token)) throw storeFailure(`${name}: ${file} must contain one line with the token and nothing else`)
  return token
}

function bodyOf(source: string, { status, body }: HttpAnswer): string {
  if (status !== 200) throw refusalOf(source, status, '')
  return body.toString().trim()
}

function refusalOf(source: string, status: number, code: string): MoldauError {
  const mayPass =
    status >= 500 || status === 429 || /^(IDPCommunicationError|InvalidIdentityToken|Throttling)/.test(code)
  return new MoldauError(
    mayPass ? 'ERR_DISCONNECTED' : 'ERR_REMOTE_STORE',
    `${source} gives no credentials: ${status} ${code}`.trim()
  )
}

function inJson(source: string, text: string): Credentials {
  let fields: Record<string, unknown> | null = null
  try {
    fields = JSON.parse(text)
  } catch {
    // The error would quote the text.
  }
  return temporary(source, name => String(fields?.[name] ?? ''))
}

function temporary(source: string, field: (name: string) => string): Credentials {
  const accessKeyId = field('AccessKeyId')
  const secretAccessKey = field('SecretAccessKey')
  if (accessKeyId === '' || secretAccessKey === '') throw storeFailure(`the response of ${source} has no credentials`)
  const expiresMs = Date.parse(field('Expiration')) || Infinity
  return { accessKeyId, secretAccessKey, sessionToken: field('Token') || undefined, source, expiresMs }
}
