// The clients of the suite `security`. Each logs in, writes one record, and reads it in a consumer group.
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { Kafka, type KafkaConfig, logLevel, type SASLOptions } from 'kafkajs'
import { run } from '../../../scripts/kafka/process.ts'
import { assignments, PLAIN_MODULE, SCRAM_MODULE, type Settings } from '../../broker/security/login-fixture.ts'
import { read, send } from '../frame/kafkajs-client.ts'
import { type Cluster, type Listener, OAUTH_MODULE, STORE_PASSWORD } from './cluster.ts'

export const PYTHON = '/usr/bin/python3'
export const VALUE = 'hello'

export interface Login {
  listener: Listener
  mechanism: 'mutual TLS' | 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512' | 'OAUTHBEARER'
  user: string
  /** The password, or the token for OAUTHBEARER. The Java client asks the identity provider for its own token. */
  secret: string
  isDelegationToken?: boolean
}

export const ADMIN: Login = { listener: 'LOGIN', mechanism: 'SCRAM-SHA-512', user: 'admin', secret: 'admin-secret' }
export const ALICE: Login = { listener: 'LOGIN', mechanism: 'SCRAM-SHA-256', user: 'alice', secret: 'alice-secret' }

export interface Client {
  name: string
  pythonModule?: string
  /** Writes VALUE and returns the first value of the topic. Rejects with the error of the client. */
  roundTrip(cluster: Cluster, login: Login, topic: string): Promise<string>
  wrongPassword: RegExp
  missingPermission: RegExp
}

export function kafkajsOf(cluster: Cluster, login: Login, more: Partial<KafkaConfig> = {}): Kafka {
  const file = (name: string): Buffer => readFileSync(join(cluster.folder, name))
  const common = { brokers: cluster.addresses(login.listener), logLevel: logLevel.NOTHING, connectionTimeout: 10_000 }
  const ca = file('ca.pem')
  if (login.mechanism === 'mutual TLS') {
    return new Kafka({
      ...common,
      ssl: { ca, key: file(`${login.user}.key`), cert: file(`${login.user}.pem`) },
      ...more
    })
  }
  const sasl = {
    mechanism: login.mechanism.toLowerCase(),
    username: login.user,
    password: login.secret,
    oauthBearerProvider: async () => ({ value: login.secret })
  } as SASLOptions
  return new Kafka({ ...common, ssl: { ca }, sasl, ...more })
}

function javaLogin(cluster: Cluster, { mechanism, user, secret, isDelegationToken = false }: Login): Settings {
  if (mechanism === 'mutual TLS') {
    return {
      'security.protocol': 'SSL',
      'ssl.keystore.location': join(cluster.folder, `${user}.jks`),
      'ssl.keystore.password': STORE_PASSWORD
    }
  }
  const sasl = { 'security.protocol': 'SASL_SSL', 'sasl.mechanism': mechanism }
  if (mechanism === 'OAUTHBEARER') {
    return {
      ...sasl,
      'sasl.jaas.config': `${OAUTH_MODULE};`,
      'sasl.login.callback.handler.class':
        'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler',
      'sasl.oauthbearer.token.endpoint.url': cluster.tokenUrl,
      'sasl.oauthbearer.client.credentials.client.id': user,
      'sasl.oauthbearer.client.credentials.client.secret': 'client-secret'
    }
  }
  const options = `username="${user}" password="${secret}"${isDelegationToken ? ' tokenauth="true"' : ''}`
  return { ...sasl, 'sasl.jaas.config': `${mechanism === 'PLAIN' ? PLAIN_MODULE : SCRAM_MODULE} ${options};` }
}

/** Writes a file of client properties, and returns the arguments with which Kafka's tools log in. */
export function toolArguments(cluster: Cluster, login: Login): string[] {
  const file = join(cluster.folder, `${randomUUID()}.properties`)
  const trust = {
    'ssl.truststore.location': join(cluster.folder, 'trust.jks'),
    'ssl.truststore.password': STORE_PASSWORD
  }
  writeFileSync(file, assignments({ ...trust, ...javaLogin(cluster, login) }).join('\n'))
  return ['--bootstrap-server', cluster.addresses(login.listener).join(','), '--command-config', file]
}

export const java: Client = {
  name: 'Java',
  wrongPassword: /SaslAuthenticationException/,
  missingPermission: /TopicAuthorizationException/,
  async roundTrip(cluster, login, topic) {
    const common = [...toolArguments(cluster, login), '--topic', topic]
    await cluster.tools.ok('kafka-console-producer', [...common, '--sync'], { input: `${VALUE}\n` })
    const reading = `--group ${topic} --from-beginning --max-messages 1 --command-property fetch.max.wait.ms=20`
    return (await cluster.tools.ok('kafka-console-consumer', [...common, ...reading.split(' ')])).trim()
  }
}

const kafkajs: Client = {
  name: 'kafkajs',
  wrongPassword: /KafkaJSSASLAuthenticationError/,
  missingPermission: /Topic authorization failed/,
  async roundTrip(cluster, login, topic) {
    const kafka = kafkajsOf(cluster, login)
    await send(kafka, topic, [{ value: VALUE }])
    return String((await read(kafka, topic, 1))[0]?.value)
  }
}

function inPython(pythonModule: string): Pick<Client, 'pythonModule' | 'roundTrip'> {
  return {
    pythonModule,
    async roundTrip({ addresses, folder }, { listener, mechanism, user, secret }, topic) {
      const args = [pythonModule, addresses(listener).join(','), mechanism, user, secret, topic, VALUE]
      const { code, stdout, stderr } = await run(PYTHON, [resolve('test/interop/programs/security.py'), ...args], {
        cwd: folder
      })
      if (code !== 0) throw new Error(stderr)
      return stdout.trim()
    }
  }
}

export const clients: Client[] = [
  kafkajs,
  java,
  {
    name: 'librdkafka',
    ...inPython('confluent_kafka'),
    wrongPassword: /code=_AUTHENTICATION.*Authentication failed/,
    missingPermission: /TOPIC_AUTHORIZATION_FAILED/
  },
  {
    name: 'kafka-python',
    ...inPython('kafka'),
    // After SaslHandshake version 0, a broker can refuse a login only by closing the connection.
    wrongPassword: /<authenticating>.*Error receiving reply/,
    missingPermission: /TopicAuthorizationFailedError/
  }
]
