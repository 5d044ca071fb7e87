// The directory with a cluster's certificate authority, the node certificates and the administrator's login. Existing
// keys and passwords are kept, so that a second run cannot lock out running nodes or clients.

import { randomBytes, X509Certificate } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { isIP } from 'node:net'
import { join, resolve } from 'node:path'
import { decodeText } from '../../../broker/config/sources/file-text.ts'
import { readKeyStore, readTrustStore } from '../../../broker/security/certificates/stores.ts'
import { EXPIRY_WARNING_MS } from '../../../broker/security/security.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { readInputFile } from '../input-file.ts'
import { generatePassword, salted } from '../requests/users.ts'
import { CERTIFICATE_DAYS, createAuthority, type Issued, issue } from './authority.ts'
import { javaSettings, type Login, librdkafkaSettings, MECHANISM } from './client-settings.ts'
import { createFile, onDisk, replaceFile, writeBackup } from './private-files.ts'

/** All nodes have the same subject, so that super.users need not change on running nodes when a node is added. */
export const NODE_SUBJECT = 'CN=moldau-node'
export const NODE_FILE = /^node-(\d+)\.pem$/
export const AUTHORITY_FILE = 'ca.pem'

const HEADING = '# moldau writes this file again at each run. Make changes in a copy.\n'
const PASSWORD_FILE = /^(.+)\.password$/
/** `moldau health` and the console connect to their own broker at these addresses. */
const OWN_HOSTS = ['localhost', '127.0.0.1', '::1']

export interface NodeCertificate {
  readonly file: string
  readonly outcome: 'created' | 'renewed' | 'kept'
  readonly hosts: readonly string[]
  readonly notAfter: Date
}

export interface Administrator {
  readonly name: string
  readonly password: string
  readonly passwordFile: string
  readonly javaFile: string
  readonly librdkafkaFile: string
  /** The entry for moldau.first.users. It is a secret too, because the salted password is enough to log in. */
  readonly firstUser: string
}

export class Secrets {
  readonly directory: string
  readonly authorityFile: string
  readonly authorityKeyFile: string

  constructor(directory: string) {
    this.directory = resolve(directory)
    this.authorityFile = join(this.directory, AUTHORITY_FILE)
    this.authorityKeyFile = join(this.directory, 'ca.key')
  }

  get hasAuthority(): boolean {
    return existsSync(this.authorityFile)
  }

  /** Whether an earlier run has made an administrator, even if the file with the password was removed since. */
  get hasLogin(): boolean {
    return this.#names(/^(.+\.properties)$/).some(each => isGenerated(join(this.directory, each)))
  }

  get nodeIds(): number[] {
    return this.#names(NODE_FILE).map(Number)
  }

  /** Key and certificate are in one file, so that a running broker never reads a new key with an old certificate. */
  nodeFile(nodeId: number): string {
    return join(this.directory, `node-${nodeId}.pem`)
  }

  async ensureAuthority(): Promise<'created' | 'kept'> {
    if (this.hasAuthority) return 'kept'
    if (this.nodeIds.length > 0 || existsSync(this.authorityKeyFile)) {
      throw new MoldauError('ERR_CONFIG', `${this.authorityFile} is missing; restore it from a node or a client`)
    }
    // The name has a random part, so that the authorities of several clusters can be told apart in one trust store.
    const { key, certificate } = await createAuthority(`moldau authority ${randomBytes(4).toString('hex')}`)
    const created = onDisk(this.directory, () => mkdirSync(this.directory, { recursive: true, mode: 0o700 }))
    if (created !== undefined) createFile(join(this.directory, '.gitignore'), '*\n')
    createFile(this.authorityKeyFile, key)
    createFile(this.authorityFile, certificate, 0o644)
    return 'created'
  }

  /** Issues a certificate if the node has none, or if its certificate lacks a host or expires soon. A new certificate
   *  keeps the hosts of the earlier certificate. */
  async ensureCertificate(
    nodeId: number,
    hosts: readonly string[],
    { renew = false, days = CERTIFICATE_DAYS } = {}
  ): Promise<NodeCertificate> {
    const file = this.nodeFile(nodeId)
    const earlier = existsSync(file) ? await certificateIn(file) : null
    const missing = [...new Set([...hosts, ...OWN_HOSTS])].filter(host => earlier === null || !isFor(earlier, host))
    if (
      earlier !== null &&
      !renew &&
      missing.length === 0 &&
      Date.parse(earlier.validTo) > Date.now() + EXPIRY_WARNING_MS
    ) {
      return described(file, 'kept', earlier)
    }
    const all = [...missing, ...(earlier === null ? [] : hostsIn(earlier))]
    const { key, certificate } = await issue(await this.#authority(), { subject: NODE_SUBJECT, hosts: all, days })
    replaceFile(file, key + certificate)
    return described(file, earlier === null ? 'created' : 'renewed', new X509Certificate(certificate))
  }

  /** Returns the existing administrator, or a new one. A new administrator is not stored until `saveLogin` is
   *  called. */
  async administrator(wanted?: string): Promise<Administrator> {
    // The directory may contain unrelated files, such as keystore.password.
    const known = this.#names(PASSWORD_FILE).filter(
      each => each === (wanted ?? 'admin') || isGenerated(join(this.directory, `${each}.properties`))
    )
    const name = wanted ?? (known.length === 1 ? known[0]! : 'admin')
    if (known.length > 0 && !known.includes(name)) {
      const advice = "name the existing administrator with --admin, and add other users with 'moldau user add'"
      throw new MoldauError('ERR_USAGE', `the administrator in ${this.directory} is ${known.join(' or ')}; ${advice}`)
    }
    const base = join(this.directory, name)
    const passwordFile = `${base}.password`
    const password =
      known.length === 0 ? generatePassword() : decodeText(readInputFile(passwordFile, 'password'), passwordFile).trim()
    if (!/^.+$/.test(password)) throw new MoldauError('ERR_CONFIG', `${passwordFile} must have one line: the password`)
    const { salt, saltedPassword, iterations } = await salted(MECHANISM, password)
    const credential = `salt=${salt.toString('base64')},saltedpassword=${saltedPassword.toString('base64')}`
    return {
      name,
      password,
      passwordFile,
      javaFile: `${base}.properties`,
      librdkafkaFile: `${base}.librdkafka.conf`,
      firstUser: `${MECHANISM}=[name=${name},${credential},iterations=${iterations}]`
    }
  }

  saveLogin(
    { name, password, passwordFile, javaFile, librdkafkaFile }: Administrator,
    servers: readonly string[]
  ): Login {
    const login = { servers, user: name, password, authorityFile: this.authorityFile }
    if (!existsSync(passwordFile)) createFile(passwordFile, `${password}\n`)
    writeGenerated(javaFile, javaSettings(login))
    writeGenerated(librdkafkaFile, librdkafkaSettings(login))
    return login
  }

  /** The authority's key is read only to issue a certificate, so the operator can keep the key in a safer place at
   *  other times. */
  async #authority(): Promise<Issued> {
    const parts = [this.authorityKeyFile, this.authorityFile].map(path =>
      readInputFile(path, 'a new certificate needs')
    )
    const { key, chain } = await readKeyStore(
      pemStore(`the certificate authority in ${this.directory}`, Buffer.concat(parts))
    )
    return { key, certificate: chain[0]! }
  }

  #names(pattern: RegExp): string[] {
    const files = existsSync(this.directory) ? onDisk(this.directory, () => readdirSync(this.directory)) : []
    return files.flatMap(file => pattern.exec(file)?.[1] ?? [])
  }
}

function isGenerated(path: string): boolean {
  return existsSync(path) && readInputFile(path, 'login').toString().startsWith(HEADING)
}

function writeGenerated(path: string, text: string): void {
  if (existsSync(path) && !isGenerated(path)) writeBackup(path, readInputFile(path, 'login'))
  replaceFile(path, HEADING + text)
}

function pemStore(name: string, bytes: Buffer) {
  return { type: 'PEM', name, bytes, password: null, keyPassword: null }
}

async function certificateIn(file: string): Promise<X509Certificate> {
  const [first = ''] = await readTrustStore(pemStore(file, readInputFile(file, 'certificate')))
  return new X509Certificate(first)
}

function isFor(certificate: X509Certificate, host: string): boolean {
  return isIP(host) ? certificate.checkIP(host) !== undefined : hostsIn(certificate).includes(host)
}

function hostsIn({ subjectAltName = '' }: X509Certificate): string[] {
  const hosts = Array.from(subjectAltName.matchAll(/(?:DNS|IP Address):([^,]+)/g), ([, host]) => host as string)
  return hosts.map(host => (isIP(host) === 6 ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host))
}

function described(file: string, outcome: NodeCertificate['outcome'], certificate: X509Certificate): NodeCertificate {
  return { file, outcome, hosts: hostsIn(certificate), notAfter: new Date(certificate.validTo) }
}
