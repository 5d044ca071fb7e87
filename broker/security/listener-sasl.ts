// The SASL mechanisms of one listener, with the users and token validators that are configured for the listener.
import { randomBytes } from 'node:crypto'
import { credentialOfPassword, isScram, type ScramMechanism } from '../../protocol/scram.ts'
import type { BrokerConfig, Listener } from '../config/config.ts'
import { checkBuiltIn, failSetting } from '../config/security-properties.ts'
import { namesFor } from '../config/settings/of-listener.ts'
import type { KeySetParts } from './oauth/key-set.ts'
import { openValidator, type TokenValidator } from './oauth/validation.ts'
import { type LoginModule, mergedModule, optionsAfter, parseJaasModules } from './sasl/jaas.ts'
import { JAAS_FILE, readServerSection } from './sasl/jaas-file.ts'
import { MECHANISMS, type SaslServer, unsupportedMechanism } from './sasl/mechanism.ts'
import { oauthServer } from './sasl/oauthbearer.ts'
import { type PlainUsers, plainServer } from './sasl/plain.ts'
import { type FindAccount, scramServer } from './sasl/scram.ts'
import type { ScramAccounts } from './sasl/scram-accounts.ts'
import type { OfferedMechanism } from './sasl/server-session.ts'

export interface SaslParts extends KeySetParts {
  readonly config: BrokerConfig
  readonly accounts: ScramAccounts
}

export interface ListenerSasl {
  readonly mechanisms: ReadonlyMap<string, OfferedMechanism & { readonly module: LoginModule }>
  readonly plainUsers: PlainUsers
  readonly validator: TokenValidator | null
}

const JAAS = 'sasl.jaas.config'

/** Throws ERR_CONFIG. `presentUsers` returns those of the setup that is in use, which may have replaced this one. */
export async function openListenerSasl(
  listener: Listener,
  parts: SaslParts,
  presentUsers: () => PlainUsers
): Promise<ListenerSasl> {
  const { config } = parts
  if (listener.name === config.outgoingListener?.name) return await outgoingSasl(listener, parts)
  const enabled = config.ofListener(listener.name, 'sasl.enabled.mechanisms')
  const unsupported = enabled.length === 0 ? '' : enabled.find(each => !MECHANISMS.includes(each))
  if (unsupported !== undefined) throw unsupportedMechanism('sasl.enabled.mechanisms', unsupported)
  const mechanisms = new Map<string, OfferedMechanism & { readonly module: LoginModule }>()
  let plainUsers: PlainUsers = new Map()
  let validator: TokenValidator | null = null
  // OAUTHBEARER comes last in MECHANISMS, so its validator cannot be left open by an error in a later mechanism.
  for (const mechanism of MECHANISMS.filter(each => enabled.includes(each))) {
    const properties = config.propertiesOf(listener.name, mechanism)
    checkBuiltIn(properties, 'sasl.server.callback.handler.class')
    const module = await moduleOf(listener.name, mechanism, parts)
    let server: () => SaslServer
    if (isScram(mechanism)) {
      const find = await accountsOf(mechanism, listener.controller ? module : null, parts.accounts)
      server = () => scramServer(mechanism, find)
    } else if (mechanism === 'PLAIN') {
      plainUsers = optionsAfter(module.options, 'user_')
      if (plainUsers.size === 0) {
        const advice = `add options user_NAME="PASSWORD" to ${namesFor(listener.name, JAAS, mechanism)[0]}`
        parts.logger.warn(
          { warning: `listener ${listener.name}: nobody can authenticate with PLAIN; ${advice}` },
          'settings'
        )
      }
      server = () => plainServer(presentUsers)
    } else {
      validator = await openValidator(properties, module.options, parts)
      const { validate } = validator
      server = () => oauthServer(validate)
    }
    const maxSessionMs = config.ofListener(listener.name, 'connections.max.reauth.ms', mechanism)
    mechanisms.set(mechanism, { server, maxSessionMs, module })
  }
  return { mechanisms, plainUsers, validator }
}

/**
 * The SASL setup for a controller listener that this node connects to but does not serve. The setup contains this
 * node's own login, and accepts no incoming logins.
 */
async function outgoingSasl({ name }: Listener, parts: SaslParts): Promise<ListenerSasl> {
  const key = 'sasl.mechanism.controller.protocol'
  const mechanism = parts.config.get(key)
  if (!MECHANISMS.includes(mechanism)) throw unsupportedMechanism(key, mechanism)
  const plainUsers: PlainUsers = new Map()
  const own = {
    server: () => plainServer(() => plainUsers),
    maxSessionMs: 0,
    module: await moduleOf(name, mechanism, parts)
  }
  return { mechanisms: new Map([[mechanism, own]]), plainUsers, validator: null }
}

/**
 * Returns the account lookup for a listener. Controllers must log in to each other before they can read the users from
 * the metadata. So a controller listener also accepts this node's own login account, which is passed in `own`.
 */
async function accountsOf(
  mechanism: ScramMechanism,
  own: LoginModule | null,
  accounts: ScramAccounts
): Promise<FindAccount> {
  const password = own?.options.get('password')
  const credential = password ? await credentialOfPassword(mechanism, password, randomBytes(32)) : null
  return async (name, isToken) => {
    if (isToken) return await accounts.ofToken(mechanism, name)
    const isOwn = credential !== null && name === own?.options.get('username')
    return isOwn ? { credential, identity: { principal: `User:${name}` } } : accounts.ofUser(mechanism, name)
  }
}

/**
 * Finds the login module. sasl.jaas.config takes precedence over the JAAS file (JaasContext.java).
 */
async function moduleOf(listenerName: string, mechanism: string, { config, files }: SaslParts): Promise<LoginModule> {
  const className = loginModuleClass(mechanism)
  const names = namesFor(listenerName, JAAS, mechanism)
  for (const name of names.filter(each => config.textOf(each))) {
    const found = mergedModule(parseJaasModules(config.textOf(name) as string, name), className)
    if (found !== null) return found
    if (name === names[0]) failSetting(`${name}: the login module must be ${className}`)
  }
  const path = config.get(JAAS_FILE)
  const section = path ? await readServerSection(files, path, listenerName, process.env) : []
  const module = mergedModule(section, className) ?? { className, options: new Map() }
  return mechanism === 'PLAIN' ? withAccountOf(section, module) : module
}

/** Kafka logs in with the account of any module of the section. With PLAIN, that account admits nobody. */
function withAccountOf(section: readonly LoginModule[], module: LoginModule): LoginModule {
  const other = [module, ...section].find(({ options }) => options.has('username'))
  const account = [...(other?.options ?? [])].filter(([name]) => name === 'username' || name === 'password')
  return { ...module, options: new Map([...module.options, ...account]) }
}

function loginModuleClass(mechanism: string): string {
  const name = isScram(mechanism) ? 'Scram' : mechanism === 'PLAIN' ? 'Plain' : 'OAuthBearer'
  return `org.apache.kafka.common.security.${name.toLowerCase()}.${name}LoginModule`
}
