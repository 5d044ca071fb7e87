// The client side of TLS and SASL, for commands, the console, and connections between nodes. The settings are those of
// Kafka's Java client.
import { DOCTOR_CLIENT_ID } from '../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { envelope } from '../../protocol/messages/envelope.ts'
import { saslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import { isScram } from '../../protocol/scram.ts'
import { NodeFiles } from '../../storage/files/files-node.ts'
import { PROTOCOLS, usesSasl, usesTls } from '../config/endpoints.ts'
import { checkBuiltIn, type FileReader, failSetting, type Properties } from '../config/security-properties.ts'
import { envelopeOf } from '../net/envelopes.ts'
import { type Address, type Login, type Network, nodeNetwork, type Send, systemCode } from '../net/network.ts'
import type { Caller } from '../net/request-context.ts'
import { type ClientTls, connectTls, isTlsRefusal, openTlsStream, tlsReason } from '../net/tls.ts'
import { type Clock, systemClock } from '../runtime/clock.ts'
import { tokenSource } from './oauth/token-source.ts'
import { optionsAfter, parseJaasModules } from './sasl/jaas.ts'
import { LoginFailure, MECHANISMS, type SaslClient, unsupportedMechanism } from './sasl/mechanism.ts'
import { oauthClient } from './sasl/oauthbearer.ts'
import { plainClient } from './sasl/plain.ts'
import { scramClient } from './sasl/scram.ts'
import { loadTlsMaterial, readTlsSources } from './tls/material.ts'

export interface Credentials {
  readonly mechanism: string
  readonly client: SaslClient
  /** Missing for OAuth. */
  readonly name?: string
}

/** The functions are called for each connection, because a broker's certificates and passwords can change. */
export interface ClientSecurity {
  readonly tls: (() => ClientTls) | null
  readonly credentials: ((address: Address) => Credentials) | null
  /** Where the user gives the CA certificates, for error messages. */
  readonly trustSetting?: string
  /** Called with each ERR_AUTHENTICATION failure. Returns the error to report instead. */
  readonly onRefused?: (failure: MoldauError) => MoldauError
}

/**
 * The client logs in again after this fraction of its session lifetime. The fraction must be above
 * sasl.login.refresh.window.factor, so that the new login uses a new token.
 */
const SESSION_PART = 0.85

/** Throws ERR_CONFIG. */
export async function clientNetwork(
  properties: Properties,
  clock: Clock = systemClock,
  plain: Network = nodeNetwork
): Promise<Network> {
  const protocol = (properties.get('security.protocol') ?? 'PLAINTEXT').toUpperCase()
  if (!PROTOCOLS.includes(protocol))
    failSetting(`security.protocol=${protocol}: expected one of ${PROTOCOLS.join(', ')}`)
  if (protocol === 'PLAINTEXT') return plain
  const files = new NodeFiles()
  const material = usesTls(protocol) ? await loadTlsMaterial(await readTlsSources(properties, files)) : null
  const tls = material && { ...material, asksForPriority: properties.get('client.id') === DOCTOR_CLIENT_ID }
  const credentials = usesSasl(protocol) ? credentialsOf(properties, files, clock) : null
  const security = { tls: tls && (() => tls), credentials: credentials && (() => credentials) }
  const user = credentials?.name ? { name: credentials.name, mechanism: credentials.mechanism } : undefined
  return { ...securedNetwork(plain, security, clock), user }
}

/** Throws ERR_CONFIG. */
export function credentialsOf(properties: Properties, files: FileReader, clock: Clock): Credentials {
  const mechanism = properties.get('sasl.mechanism') ?? 'GSSAPI'
  if (!MECHANISMS.includes(mechanism)) throw unsupportedMechanism('sasl.mechanism', mechanism)
  checkBuiltIn(properties, 'sasl.login.callback.handler.class')
  const text = properties.get('sasl.jaas.config')
  const jaas = (text ? parseJaasModules(text, 'sasl.jaas.config')[0]?.options : null) ?? new Map<string, string>()
  if (mechanism === 'OAUTHBEARER') {
    return {
      mechanism,
      client: oauthClient(tokenSource(properties, jaas, files, clock), optionsAfter(jaas, 'extension_'))
    }
  }
  // sasl.username and sasl.password are librdkafka's names.
  const name = jaas.get('username') ?? properties.get('sasl.username')
  const password = jaas.get('password') ?? properties.get('sasl.password')
  if (!name || !password)
    failSetting(`authentication with ${mechanism} needs username and password in sasl.jaas.config`)
  const isToken = jaas.get('tokenauth')?.toLowerCase() === 'true'
  return {
    mechanism,
    name,
    client: isScram(mechanism) ? scramClient(mechanism, { name, password, isToken }) : plainClient(name, password)
  }
}

export function securedNetwork(plain: Network, security: ClientSecurity, clock: Clock): Network {
  const { tls, credentials, onRefused, trustSetting = 'ssl.truststore.location' } = security
  const { names } = plain
  return {
    names,
    listen: (...all) => plain.listen(...all),
    connect(host, port) {
      if (tls === null) return plain.connect(host, port)
      if (names !== undefined) return names.connect(host, find => openTlsStream(host, port, tls(), find))
      return plain === nodeNetwork
        ? openTlsStream(host, port, tls())
        : connectTls(plain.connect(host, port), host, tls())
    },
    loginAt(address) {
      let dueMs = Number.POSITIVE_INFINITY
      return {
        async run(send) {
          // Without SASL, send ApiVersions to test the connection: in TLS 1.3, a client learns that its certificate was
          // refused only when the client reads a response.
          if (credentials === null) return void (await send(apiVersions, 0, {}))
          const startMs = clock.monotonicMs()
          dueMs = startMs + ((await logIn(credentials(address), send)) || Number.POSITIVE_INFINITY) * SESSION_PART
        },
        isDue: () => clock.monotonicMs() >= dueMs,
        explain(failure) {
          const refusal = refusalIn(failure, address, trustSetting)
          return refusal === null ? failure : (onRefused?.(refusal) ?? refusal)
        }
      }
    }
  }
}

/**
 * Wraps a network so that each connection, after logging in, switches to the permissions of `caller` (handlers/act-for.ts).
 */
export function actingFor(network: Network, caller: Caller): Network {
  const loginAt = (address: Address): Login => {
    const own = network.loginAt?.(address)
    let isActing = false
    return {
      async run(send) {
        await own?.run(send)
        if (isActing) return
        const { errorCode } = await send(envelope, 0, envelopeOf(Buffer.alloc(0), caller))
        if (errorCode !== ErrorCode.NONE) {
          const advice = "add the broker's own principal to super.users"
          throw new LoginFailure(`the broker may not act for other users (${errorName(errorCode)}); ${advice}`)
        }
        isActing = true
      },
      isDue: () => own?.isDue() ?? false,
      explain: failure => own?.explain(failure) ?? failure
    }
  }
  return { listen: (...all) => network.listen(...all), connect: (host, port) => network.connect(host, port), loginAt }
}

/** Returns the lifetime of the session. 0 means that the session never expires. */
async function logIn({ mechanism, client }: Credentials, send: Send): Promise<number> {
  const { errorCode, mechanisms } = await send(saslHandshake, 1, { mechanism })
  if (errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM) {
    throw new LoginFailure(`sasl.mechanism is ${mechanism}, but the listener offers only ${mechanisms.join(', ')}`)
  }
  if (errorCode !== ErrorCode.NONE) throw new LoginFailure('the listener does not use SASL; check security.protocol')
  let lifetimeMs = 0
  await client(async authBytes => {
    const response = await send(saslAuthenticate, 1, { authBytes })
    if (response.errorCode !== ErrorCode.NONE)
      throw new LoginFailure(response.errorMessage ?? errorName(response.errorCode))
    lifetimeMs = response.sessionLifetimeMs
    return response.authBytes
  })
  return lifetimeMs
}

/** Returns null for a failure of the network, after which another attempt may succeed. */
function refusalIn(
  { code, message, cause }: MoldauError,
  { host, port }: Address,
  trustSetting: string
): MoldauError | null {
  const refusal = (what: string, why: string) =>
    new MoldauError('ERR_AUTHENTICATION', `${what} ${host}:${port} failed: ${why}`, { cause })
  if (code === 'ERR_AUTHENTICATION' || code === 'ERR_CONFIG') return refusal('authentication at', message)
  if (!isTlsRefusal(cause)) return null
  const advice = /SELF_SIGNED|^UNABLE_TO_/.test(systemCode(cause) ?? '')
    ? `; ${trustSetting} must contain the broker's CA certificate`
    : ''
  return refusal('the TLS handshake with', tlsReason(cause as Error) + advice)
}
