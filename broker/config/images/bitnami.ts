// The certificates and users of Bitnami's image, as Kafka's settings. That image has the default password `bitnami`,
// which everyone knows. Here, a missing password stops the start.
import { posix } from 'node:path'
import { usesSasl, usesTls } from '../endpoints.ts'
import { jaasText } from '../login-module.ts'
import { failSetting } from '../security-properties.ts'
import { namesFor } from '../settings/of-listener.ts'
import type { Environment } from '../sources/environment.ts'
import { type Disk, type Draft, exists, readSecret } from './draft.ts'

type Login = readonly [name: string, password: string]

export const BITNAMI_CONFIG = '/opt/bitnami/kafka/config'
const MODULES = 'org.apache.kafka.common.security'
const USERS = 'KAFKA_CLIENT_USERS'
export const LOGIN_VARIABLE = /^KAFKA_(CLIENT|BROKER|INTER_BROKER|CONTROLLER)_(USER|PASSWORD)S?$/

export function mountedConfigOf(env: Environment): string {
  return env.KAFKA_MOUNTED_CONF_DIR || '/bitnami/kafka/config'
}

/** Bitnami's image copies the mounted directory over its own, so a mounted file has two names. */
async function find(draft: Draft, disk: Disk, name: string): Promise<string | null> {
  for (const directory of [mountedConfigOf(draft.env), BITNAMI_CONFIG]) {
    const path = posix.join(directory, name)
    if (await exists(disk, path)) return path
  }
  return null
}

/** Throws ERR_CONFIG. */
export async function deriveFromBitnami(draft: Draft, disk: Disk): Promise<void> {
  for (const key of draft.keys.filter(each => draft.text(each).startsWith(`${BITNAMI_CONFIG}/`))) {
    const path =
      /\.(location|file)$/.test(key) && (await find(draft, disk, draft.text(key).slice(BITNAMI_CONFIG.length)))
    if (path) draft.derived.set(key, { text: path, origin: draft.originOf(key)! })
  }
  if (draft.usedListeners.some(each => usesTls(each.protocol))) await deriveTls(draft, disk)
  if (draft.usedListeners.some(each => usesSasl(each.protocol))) await deriveSasl(draft, disk)
}

async function deriveTls(draft: Draft, disk: Disk): Promise<void> {
  const type = draft.use('KAFKA_TLS_TYPE').toUpperCase() || 'JKS'
  if (type !== 'JKS' && type !== 'PEM') failSetting('KAFKA_TLS_TYPE: expected JKS or PEM')
  const ending = type.toLowerCase()
  const keyStore = await find(draft, disk, `certs/kafka.keystore.${ending}`)
  const trustStore =
    draft.use('KAFKA_TLS_TRUSTSTORE_FILE') || (await find(draft, disk, `certs/kafka.truststore.${ending}`))
  // The image requires client certificates by default, but not if a mounted file has the settings.
  const ownStores = draft.keys.filter(key => /ssl\.keystore\.(location|key)$/.test(key))
  const isOfImage = keyStore !== null && ownStores.every(key => draft.originOf(key)?.startsWith('KAFKA_CFG_'))
  const clientAuth = draft.use('KAFKA_TLS_CLIENT_AUTH') || (isOfImage ? 'required' : '')
  if (clientAuth !== '') draft.fill('ssl.client.auth', clientAuth, 'KAFKA_TLS_CLIENT_AUTH')
  for (const { name } of draft.usedListeners) {
    const variable = `KAFKA_TLS_${name}_CLIENT_AUTH`
    if (draft.use(variable)) draft.fill(namesFor(name, 'ssl.client.auth')[0]!, draft.use(variable), variable)
  }
  const password = draft.use('KAFKA_CERTIFICATE_PASSWORD')
  const fillPassword = (key: string) => password && draft.fill(key, password, 'KAFKA_CERTIFICATE_PASSWORD')
  const hasOwn = (...keys: string[]) => keys.some(key => draft.text(key) !== '')
  if (trustStore !== null && !hasOwn('ssl.truststore.location', 'ssl.truststore.certificates')) {
    draft.fill('ssl.truststore.location', trustStore, trustStore)
    draft.fill('ssl.truststore.type', type, trustStore)
  }
  fillPassword('ssl.key.password')
  if (type === 'JKS') for (const store of ['keystore', 'truststore']) fillPassword(`ssl.${store}.password`)
  if (keyStore === null) return
  const isTrusting = draft.keys.some(key => /ssl\.truststore\.(location|certificates)$/.test(key))
  if (trustStore === null && isOfImage && !isTrusting && draft.text('ssl.client.auth') !== 'none') {
    failSetting(
      `${keyStore}: client certificates need kafka.truststore.${ending} beside it, or KAFKA_TLS_CLIENT_AUTH=none`
    )
  }
  if (hasOwn('ssl.keystore.location', 'ssl.keystore.key')) return
  draft.fill('ssl.keystore.type', type, keyStore)
  if (type === 'JKS') return draft.fill('ssl.keystore.location', keyStore, keyStore)
  const key = (await find(draft, disk, 'certs/kafka.keystore.key')) ?? keyStore.replace(/pem$/, 'key')
  draft.fill('ssl.keystore.certificate.chain', await readSecret(disk, keyStore, 'KAFKA_TLS_TYPE'), keyStore)
  draft.fill('ssl.keystore.key', await readSecret(disk, key, 'KAFKA_TLS_TYPE'), key)
}

async function deriveSasl(draft: Draft, disk: Disk): Promise<void> {
  const jaasFile = await find(draft, disk, 'kafka_jaas.conf')
  if (jaasFile !== null) draft.fill('moldau.jaas.file', jaasFile, jaasFile)
  const hasLogins = Object.entries(draft.env).some(([name, text]) => LOGIN_VARIABLE.test(name) && text)
  if (jaasFile === null && !hasLogins) {
    const hasSasl = draft.keys.some(key => /(sasl\.enabled\.mechanisms|jaas\.(config|file))$/.test(key))
    if (hasSasl || draft.originOf('listeners') !== 'KAFKA_CFG_LISTENERS') return
    failSetting(`a SASL listener needs ${USERS} and KAFKA_CLIENT_PASSWORDS; there is no default password`)
  }
  draft.fill('sasl.enabled.mechanisms', 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512')
  if (!hasLogins) return
  // Files written for older versions of the image name this file, which the image made from the same variables.
  if (jaasFile === null && draft.text('moldau.jaas.file') === `${BITNAMI_CONFIG}/kafka_jaas.conf`)
    draft.derived.set('moldau.jaas.file', { text: '', origin: USERS })
  const clients = clientLogins(draft)
  const scramUsers = new Map<string, string>()
  for (const { name } of draft.usedListeners.filter(each => usesSasl(each.protocol))) {
    const isController = draft.controllerNames.includes(name)
    const own = isController ? nodeLogin(draft, 'CONTROLLER', 'controller_user') : interBrokerLogin(draft, name)
    const users = [...(isController ? [] : clients), ...(own === null ? [] : [own])]
    for (const mechanism of mechanismsOf(draft, name)) {
      if (mechanism !== 'PLAIN')
        for (const [user, password] of users) scramUsers.set(`${mechanism}=[name=${field(user)}`, field(password))
      if (draft.text('moldau.jaas.file') === '') fillModule(draft, { listener: name, mechanism, own, users })
    }
  }
  // The active controller creates the first users, and may have no listener for clients.
  for (const mechanism of draft.list('sasl.enabled.mechanisms').filter(each => each.startsWith('SCRAM')))
    for (const [user, password] of clients) scramUsers.set(`${mechanism}=[name=${field(user)}`, field(password))
  if (scramUsers.size === 0) return
  const entries = [...scramUsers].map(([start, password]) => `${start},password=${password}]`)
  const text = [draft.text('moldau.first.users').replace(/;$/, ''), ...entries].filter(each => each !== '').join(';')
  draft.derived.set('moldau.first.users', { text, origin: USERS })
}

function field(text: string): string {
  return text.includes('"') ? text : `"${text}"`
}

function mechanismsOf(draft: Draft, listener: string): string[] {
  const [own, general] = namesFor(listener, 'sasl.enabled.mechanisms') as [string, string]
  const ofControllers = draft.text('sasl.mechanism.controller.protocol')
  if (draft.controllerNames.includes(listener) && ofControllers !== '') draft.fill(own, ofControllers)
  return draft.list(draft.text(own) === '' ? general : own).filter(each => /^(PLAIN|SCRAM-)/.test(each))
}

interface Module {
  readonly listener: string
  readonly mechanism: string
  /** The login with which this node connects to the listener. */
  readonly own: Login | null
  readonly users: readonly Login[]
}

function fillModule(draft: Draft, { listener, mechanism, own, users }: Module): void {
  const names = namesFor(listener, 'sasl.jaas.config', mechanism)
  const className = mechanism === 'PLAIN' ? `${MODULES}.plain.PlainLoginModule` : `${MODULES}.scram.ScramLoginModule`
  if (names.some(each => draft.text(each).includes(className))) return
  const options = new Map<string, string>()
  if (own !== null) options.set('username', own[0]).set('password', own[1])
  if (mechanism === 'PLAIN') for (const [name, password] of users) options.set(`user_${name}`, password)
  draft.fill(names[0]!, jaasText({ className, options }), USERS)
}

function clientLogins(draft: Draft): Login[] {
  const wordsOf = (name: string, older: string): string[] =>
    (draft.use(older) || draft.use(name)).split(/[\s,;]+/).filter(each => each !== '')
  const passwords = wordsOf('KAFKA_CLIENT_PASSWORDS', 'KAFKA_BROKER_PASSWORD')
  const names = wordsOf(USERS, 'KAFKA_BROKER_USER')
  if (names.length === 0 && passwords.length > 0) names.push('user')
  if (names.length !== passwords.length) {
    const counts = `users: ${names.length}, passwords: ${passwords.length}`
    failSetting(`KAFKA_CLIENT_PASSWORDS needs one password for each user of ${USERS} (${counts})`)
  }
  return names.map((name, index) => [name, passwords[index]!])
}

function interBrokerLogin(draft: Draft, listener: string): Login | null {
  const name = draft.text('inter.broker.listener.name') || draft.text('security.inter.broker.protocol') || 'INTERNAL'
  return name.toUpperCase() === listener ? nodeLogin(draft, 'INTER_BROKER', 'user') : null
}

function nodeLogin(draft: Draft, role: string, defaultName: string): Login | null {
  const name = draft.use(`KAFKA_${role}_USER`)
  const password = draft.use(`KAFKA_${role}_PASSWORD`)
  if (password !== '') return [name || defaultName, password]
  const isAlone = draft.list('controller.quorum.voters').length <= 1 && draft.text('process.roles') !== 'broker'
  const hasOwnLogin = draft.keys.some(key => /jaas\.(config|file)$/.test(key)) || draft.text('moldau.jaas.file') !== ''
  if (name === '' && (isAlone || hasOwnLogin)) return null
  return failSetting(`KAFKA_${role}_PASSWORD is needed; there is no default password`)
}
