// The settings with which Java, librdkafka and kafkajs log in to a cluster with SCRAM over TLS.
import { propertiesText } from './properties-edit.ts'

export const MECHANISM = 'SCRAM-SHA-512'

export interface Login {
  /** HOST:PORT of each broker. */
  readonly servers: readonly string[]
  readonly user: string
  readonly password: string
  /** The path of the authority's certificate. */
  readonly authorityFile: string
}

export function scramJaas(user: string, password: string): string {
  const quoted = (text: string): string => `"${text.replace(/["\\]/g, '\\$&')}"`
  const module = 'org.apache.kafka.common.security.scram.ScramLoginModule'
  return `${module} required username=${quoted(user)} password=${quoted(password)};`
}

/** For Java clients, Kafka's tools and the flag --config of moldau. */
export function javaSettings({ servers, user, password, authorityFile }: Login): string {
  return propertiesText([
    ['bootstrap.servers', servers.join(',')],
    ['security.protocol', 'SASL_SSL'],
    ['ssl.truststore.type', 'PEM'],
    ['ssl.truststore.location', authorityFile],
    ['sasl.mechanism', MECHANISM],
    ['sasl.jaas.config', scramJaas(user, password)]
  ])
}

/** Returns the settings for `kcat -F` and for other clients that are built on librdkafka. `kcat -F` supports no escape
 *  sequences. */
export function librdkafkaSettings({ servers, user, password, authorityFile }: Login): string {
  return `bootstrap.servers=${servers.join(',')}
security.protocol=SASL_SSL
ssl.ca.location=${authorityFile}
sasl.mechanism=${MECHANISM}
sasl.username=${user}
sasl.password=${password}
`
}

/** Returns example code for kafkajs. The code reads the password from a file, so that the code is safe to check in. */
export function kafkajsCode({ servers, user, authorityFile }: Login, passwordFile: string): string {
  const literal = JSON.stringify
  return `import { readFileSync } from "node:fs"
import { Kafka } from "moldau/kafkajs"
const password = readFileSync(${literal(passwordFile)}, "utf8").trim()
const kafka = new Kafka({
  brokers: ${literal(servers)},
  ssl: { ca: readFileSync(${literal(authorityFile)}) },
  sasl: { mechanism: ${literal(MECHANISM.toLowerCase())}, username: ${literal(user)}, password }
})
`
}
