// The settings of a cluster with TLS on all listeners. Brokers and clients log in with SCRAM, controllers ask for a
// certificate, and the load has only the permissions that its ACLs give it.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { addAcls, type NamedAcl } from '../../../../clients/operations/requests/acls.ts'
import type { Remote } from '../../../../clients/operations/requests/remote.ts'
import { authority, ofBroker, SCRAM_MODULE } from '../../../broker/security/login-fixture.ts'

const MECHANISM = 'SCRAM-SHA-256'
type User = 'admin' | 'load'

export const FIRST_USERS = ['admin', 'load'].flatMap(user => [
  '--add-scram',
  `${MECHANISM}=[name=${user},password=${user}-secret]`
])

function loginOf(user: User): string {
  return `${SCRAM_MODULE} username="${user}" password="${user}-secret";`
}

function trust(folder: string): Record<string, string> {
  return { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': join(folder, 'authority.pem') }
}

/** Also writes the certificates into the folder. */
export function securedNodeSettings(folder: string): Record<string, string> {
  writeFileSync(join(folder, 'authority.pem'), authority.certificate)
  writeFileSync(join(folder, 'broker.pem'), `${ofBroker.key}\n${ofBroker.certificate}`)
  return {
    ...trust(folder),
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': join(folder, 'broker.pem'),
    'listener.security.protocol.map': 'MAIN:SASL_SSL,SASL:SASL_SSL,CONTROLLER:SSL',
    'listener.name.controller.ssl.client.auth': 'required',
    'sasl.mechanism.inter.broker.protocol': MECHANISM,
    'listener.name.main.scram-sha-256.sasl.jaas.config': loginOf('admin'),
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:CN=broker'
  }
}

export function securedClientSettings(folder: string, user: User): Record<string, string> {
  return {
    ...trust(folder),
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': MECHANISM,
    'sasl.jaas.config': loginOf(user)
  }
}

export async function allowLoad(admin: Remote): Promise<void> {
  const rule = { principal: 'User:load', permission: 'ALLOW', operation: 'ALL', host: '*' } as const
  const types = ['TOPIC', 'GROUP', 'TRANSACTIONAL_ID'] as const
  const acls = types.map((resourceType): NamedAcl => {
    return { ...rule, resourceType, resourceName: 'load-', patternType: 'PREFIXED' }
  })
  await addAcls(admin, acls)
}

/** The user of the load sees no other topic. */
export async function expectOnlyOwnTopics(load: Remote): Promise<void> {
  const { topics } = await load.metadata(null)
  assert.deepEqual(topics.map(each => each.name).sort(), ['load-copy', 'load-source'])
}
