// The ways in which the programs log in, and the broker's settings for them.

// The broker imports this at the first login. Simulated time would not wait for the files.
import 'jose'
import type { Kafka, KafkaConfig } from 'kafkajs'
import { UNSECURED_VALIDATOR } from '../../../../broker/security/oauth/validation.ts'
import { BROKER_PORT, CONTROLLER_PORT, hostOf } from '../../../../clients/simulate/world/layout.ts'
import type { Stage } from '../stage.ts'

export type Login = 'token' | 'plug-in'

const PORT = 9094
const HOST = hostOf(1)
export const SESSION_MS = 20_000

/** For a program with a login. */
export const WITH_LOGIN = {
  targets: /^Sasl|^tokenProvider|^plugIn/,
  settings: {
    listeners: `PLAINTEXT://${HOST}:${BROKER_PORT},CONTROLLER://${HOST}:${CONTROLLER_PORT},LOGIN://${HOST}:${PORT}`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'listener.name.login.oauthbearer.sasl.server.callback.handler.class': UNSECURED_VALIDATOR,
    'connections.max.reauth.ms': SESSION_MS
  }
}

const TOKEN = [{ alg: 'none' }, { sub: 'shop', exp: 4_000_000_000 }]
  .map(part => `${Buffer.from(JSON.stringify(part)).toString('base64url')}.`)
  .join('')

export function kafkaWith(stage: Stage, login: Login | undefined): Kafka {
  return login === undefined ? stage.kafka() : stage.kafka({ sasl: saslOf(stage, login) }, PORT)
}

function saslOf(stage: Stage, login: Login): NonNullable<KafkaConfig['sasl']> {
  if (login === 'token')
    return {
      mechanism: 'oauthbearer',
      oauthBearerProvider: stage.asyncCallback('tokenProvider', () => ({ value: TOKEN }))
    }
  const message = Buffer.from(`sizen,,\x01auth=Bearer ${TOKEN}\x01\x01`)
  message.writeInt32BE(message.length - 4)
  const request = { encode: stage.asyncCallback('plugInEncode', () => message) }
  const response = { decode: stage.asyncCallback('plugInDecode', (bytes: Buffer) => bytes), parse: () => true }
  return {
    mechanism: 'OAUTHBEARER',
    authenticationProvider: stage.callback('plugInProvider', ({ saslAuthenticate }) => ({
      authenticate: stage.asyncCallback('plugInAuthenticate', async () => {
        await saslAuthenticate({ request, response })
      })
    }))
  }
}
