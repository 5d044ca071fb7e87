// A broker process with TLS, SASL and ACLs, and an HTTP client for its console.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import type { Acl } from '../../../clients/console/contract/security.ts'
import { createAuthority, issue } from '../../../clients/operations/secure/authority.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startProcess } from './console-process.ts'

export const ADMIN = { auth: 'admin:admin-password' }

/** The broker's certificate expires in ten days. The listener CLIENT has SASL, and the others have mutual TLS. */
export async function securedSettings() {
  const authority = await createAuthority('test authority')
  const directory = temporaryDirectory({ 'trust.pem': authority.certificate })
  const renew = async (days: number): Promise<void> => {
    const { key, certificate } = await issue(authority, {
      subject: 'CN=broker',
      hosts: ['localhost', '127.0.0.1'],
      days
    })
    writeFileSync(join(directory, 'key.pem'), key + certificate)
  }
  await renew(10)
  const settings = [
    'listeners=CLIENT://127.0.0.1:0,BROKER://127.0.0.1:0',
    'listener.security.protocol.map=CLIENT:SASL_SSL,BROKER:SSL,CONTROLLER:SSL',
    'inter.broker.listener.name=BROKER',
    'listener.name.broker.ssl.client.auth=required',
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${join(directory, 'key.pem')}`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${join(directory, 'trust.pem')}`,
    'sasl.enabled.mechanisms=SCRAM-SHA-512',
    'moldau.first.users=SCRAM-SHA-512=[name=admin,password=admin-password]',
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:admin;User:CN=broker',
    'connection.failed.authentication.delay.ms=1',
    'moldau.http.listener=127.0.0.1:0'
  ]
  return { authority, renew, settings, trustFile: join(directory, 'trust.pem') }
}

export async function startSecured(t: Test, more: readonly string[] = []) {
  const { authority, renew, settings, trustFile } = await securedSettings()
  const started = await startProcess(t, [...settings, ...more])
  /** `line` is a method and a path: `GET /api/topics`. */
  const ask = (caller: https.RequestOptions, line: string, body?: unknown): Promise<Response> =>
    send(started.address, { ca: authority.certificate, ...caller }, line, body)
  const addUser = async (name: string, caller = ADMIN): Promise<{ auth: string }> => {
    const response = await ask(caller, 'POST /api/users', { name })
    assert.equal(response.status, 200, response.text)
    return { auth: `${name}:${JSON.parse(response.text).password}` }
  }
  const addAcls = async (...acls: Acl[]): Promise<void> => {
    const response = await ask(ADMIN, 'POST /api/acls', { acls })
    assert.equal(response.status, 200, response.text)
  }
  return { ...started, settings, authority, trustFile, renew, ask, addUser, addAcls }
}

export function allow(
  user: string,
  operation: Acl['operation'],
  resourceType: Acl['resourceType'],
  resourceName = 'kafka-cluster'
): Acl {
  return {
    principal: `User:${user}`,
    permission: 'ALLOW',
    operation,
    resourceType,
    resourceName,
    patternType: 'LITERAL',
    host: '*'
  }
}

interface Response {
  readonly status: number | undefined
  readonly headers: http.IncomingHttpHeaders
  readonly text: string
}

export async function send(
  address: string,
  options: https.RequestOptions,
  line: string,
  body?: unknown
): Promise<Response> {
  const [method, path] = line.split(' ')
  const headers = { ...(body !== undefined && { 'content-type': 'application/json' }), ...options.headers }
  const { request } = address.startsWith('https') ? https : http
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    request(address + path, { agent: false, ...options, method, headers }, resolve)
      .on('error', reject)
      .end(JSON.stringify(body))
  })
  return { status: response.statusCode, headers: response.headers, text: await text(response) }
}
