// The listeners of a container whose settings name none, or only a part of what Kafka needs.
import { failSetting } from '../security-properties.ts'
import { LOGIN_VARIABLE } from './bitnami.ts'
import type { Draft } from './draft.ts'

const PORT = '9092'
const MAP = 'listener.security.protocol.map'
/** Settings and variables that make sense only with a listener that has TLS or logins. */
const SECURITY_KEY = /(^|\.)(ssl\.(client\.auth|keystore\.(location|key))|sasl\.(enabled\.mechanisms|jaas\.config))$/
const SECURITY_VARIABLE = /^KAFKA_(SSL_KEYSTORE_FILENAME|CERTIFICATE_PASSWORD|TLS_CLIENT_AUTH)$/

/** Throws ERR_CONFIG if the default listener would be open although the settings ask for TLS or logins. */
export function deriveListeners(draft: Draft): void {
  if (draft.text('listeners') === '') {
    const isChosen = draft.text('advertised.listeners') !== '' || draft.text('process.roles') === 'controller'
    draft.fill('listeners', [...clientListeners(draft), ...controllerListeners(draft)].join(','))
    if (!isChosen) refuseOpenDefault(draft)
  }
  // These two names are in the defaults of the other images.
  const names = draft.listeners().map(each => each.name)
  const isUsual = names.every(each => ['PLAINTEXT', 'PLAINTEXT_HOST', 'CONTROLLER'].includes(each))
  if (draft.text(MAP) === '' && isUsual && draft.controllerNames.every(each => each === 'CONTROLLER')) {
    if (names.includes('CONTROLLER')) draft.fill('controller.listener.names', 'CONTROLLER')
    if (names.includes('PLAINTEXT_HOST'))
      draft.fill(MAP, 'PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,CONTROLLER:PLAINTEXT')
  }
  if (/^(no|false|0)$/i.test(draft.env.ALLOW_PLAINTEXT_LISTENER ?? '')) {
    const open = draft
      .listeners()
      .find(({ name, protocol }) => protocol === 'PLAINTEXT' && !draft.controllerNames.includes(name))
    if (open !== undefined)
      failSetting(`ALLOW_PLAINTEXT_LISTENER forbids the listener ${open.name}, which is PLAINTEXT`)
  }
}

/** The images of Apache Kafka and Confluent listen on the advertised ports. */
function clientListeners(draft: Draft): string[] {
  if (draft.text('process.roles') === 'controller') return []
  const advertised = draft.listeners('advertised.listeners').filter(({ name }) => !draft.controllerNames.includes(name))
  const [first] = advertised
  if (first === undefined) return [`PLAINTEXT://:${PORT}`]
  if (advertised.length === 1 && first.name === 'PLAINTEXT' && first.port !== PORT) {
    // Port 9092 may be published under the advertised number. Kafka itself and Bitnami's image assume that.
    const isOfApache = draft.originOf('advertised.listeners') === 'KAFKA_ADVERTISED_LISTENERS'
    if (!isOfApache || first.host === '' || draft.text('moldau.brokers') !== '') return [`PLAINTEXT://:${PORT}`]
    draft.fill('moldau.second.port', PORT)
  }
  return advertised.map(({ name, port }) => `${name}://:${port}`)
}

/** A controller listens on the port that the list of voters names. */
function controllerListeners(draft: Draft): string[] {
  const [name] = draft.controllerNames
  if (name === undefined || draft.text('process.roles') === 'broker') return []
  const voters = [...draft.list('controller.quorum.voters'), ...draft.list('moldau.initial.controllers')]
  const nodeId = draft.text('node.id') || draft.text('broker.id') || '1'
  const own = voters.find(each => each.startsWith(`${nodeId}@`)) ?? ''
  const [, host = '', port] = /@(\[.*\]|[^:]*):(\d+)/.exec(own) ?? []
  const advertised = draft.listeners('advertised.listeners').find(each => each.name === name)
  const isAlone =
    voters.length === 0 && advertised === undefined && draft.text('controller.quorum.bootstrap.servers') === ''
  return [`${name}://${isAlone || host === 'localhost' ? 'localhost' : ''}:${port ?? advertised?.port ?? 9093}`]
}

function refuseOpenDefault(draft: Draft): void {
  if (draft.listeners()[0]?.protocol !== 'PLAINTEXT') return
  const isOn = (text = ''): boolean => !/^(none)?$/i.test(text)
  const isSecurity = (name: string): boolean => SECURITY_VARIABLE.test(name) || LOGIN_VARIABLE.test(name)
  const asking = [
    ...draft.keys.filter(key => SECURITY_KEY.test(key) && isOn(draft.text(key))).map(key => draft.originOf(key)),
    ...Object.keys(draft.env).filter(name => isSecurity(name) && isOn(draft.env[name]))
  ]
  if (asking.length === 0) return
  const advice = 'name a listener with SSL or SASL in KAFKA_LISTENERS'
  failSetting(`${asking.join(', ')}: without effect on the default listener, which is open to everyone; ${advice}`)
}
