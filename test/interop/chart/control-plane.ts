// A real control plane on loopback: etcd, the API server, and the controllers for StatefulSets, jobs and Services.
// It runs in a network namespace of its own, so its ports are fixed.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { request as plainRequest } from 'node:http'
import { type RequestOptions, request } from 'node:https'
import { join } from 'node:path'
import { launch, type Outcome, run } from '../../../scripts/kafka/process.ts'
import { until } from '../frame/suite.ts'

/** The address of the bridge in machine.sh. It stands for every node. */
export const HOST_ADDRESS = '10.77.0.1'
export const API_PORT = 6443

const CONTROLLERS = 'statefulset,job,endpointslice,disruption,serviceaccount,root-ca-cert-publisher,garbagecollector'

export class ControlPlane {
  readonly #directory: string
  readonly #token = randomUUID()
  #authority = ''

  constructor(directory: string) {
    this.#directory = directory
  }

  async start(): Promise<void> {
    const file = (name: string): string => join(this.#directory, name)
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    writeFileSync(file('accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
    writeFileSync(file('tokens.csv'), `${this.#token},admin,admin,system:masters\n`)
    const certificate = file('apiserver.crt')
    const kubeconfig = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [
        { name: 'own', cluster: { server: `https://127.0.0.1:${API_PORT}`, 'certificate-authority': certificate } }
      ],
      users: [{ name: 'admin', user: { token: this.#token } }],
      contexts: [{ name: 'own', context: { cluster: 'own', user: 'admin' } }],
      'current-context': 'own'
    }
    writeFileSync(file('kubeconfig'), JSON.stringify(kubeconfig), { mode: 0o600 })
    const begin = (program: string, flags: Record<string, string>): void => {
      const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
      launch(program, args, { output: file(`${program}.log`) })
    }
    const etcd = 'http://127.0.0.1:2379'
    begin('etcd', { 'data-dir': file('etcd'), 'listen-client-urls': etcd, 'advertise-client-urls': etcd })
    begin('kube-apiserver', {
      'etcd-servers': etcd,
      'cert-dir': this.#directory,
      'bind-address': '127.0.0.1',
      'advertise-address': HOST_ADDRESS,
      'secure-port': `${API_PORT}`,
      'token-auth-file': file('tokens.csv'),
      'authorization-mode': 'RBAC',
      'service-cluster-ip-range': '10.78.0.0/24',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': file('accounts.key'),
      'service-account-signing-key-file': file('accounts.key')
    })
    await until('the API server is ready', 90_000, async () => {
      if (!existsSync(certificate)) return undefined
      this.#authority = readFileSync(certificate, 'utf8')
      return (await this.send('GET', '/readyz').catch(() => null))?.status === 200 || undefined
    })
    begin('kube-controller-manager', {
      kubeconfig: file('kubeconfig'),
      controllers: CONTROLLERS,
      'root-ca-file': certificate,
      'leader-elect': 'false',
      'secure-port': '0'
    })
  }

  send(method: string, path: string, body?: unknown): Promise<{ status: number; text: string }> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const text = body === undefined ? '' : JSON.stringify(body)
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': type,
      'content-length': Buffer.byteLength(text)
    }
    return httpRequest({ host: '127.0.0.1', port: API_PORT, ca: this.#authority, method, path, headers }, text)
  }

  /** Rejects unless the request succeeds. */
  async call<T>(method: string, path: string, body?: unknown): Promise<T> {
    const { status, text } = await this.send(method, path, body)
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`)
    return JSON.parse(text) as T
  }

  async find<T>(path: string): Promise<T | undefined> {
    const { status, text } = await this.send('GET', path)
    return status === 200 ? (JSON.parse(text) as T) : undefined
  }

  async list<T>(path: string): Promise<T[]> {
    return (await this.call<{ items: T[] }>('GET', path)).items
  }

  /** Creates a namespace that enforces the restricted pod security standard. */
  async addNamespace(name: string): Promise<void> {
    const labels = Object.fromEntries(
      ['enforce', 'warn'].map(mode => [`pod-security.kubernetes.io/${mode}`, 'restricted'])
    )
    await this.call('POST', '/api/v1/namespaces', { metadata: { name, labels } })
    await until('the default account', 60_000, () => this.find(`/api/v1/namespaces/${name}/serviceaccounts/default`))
  }

  tool(program: 'helm' | 'kubectl', args: string[], input?: string): Promise<Outcome> {
    const env = { KUBECONFIG: join(this.#directory, 'kubeconfig'), HOME: this.#directory }
    return run(program, args, { env, input, limitMs: 150_000 })
  }
}

export function httpRequest(options: RequestOptions, body = ''): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const sent = (options.protocol === 'http:' ? plainRequest : request)(options, response => {
      const status = response.statusCode ?? 0
      response.toArray().then(chunks => resolve({ status, text: `${Buffer.concat(chunks)}` }), reject)
    })
    sent.on('error', reject).on('timeout', () => sent.destroy(new Error('no response')))
    sent.end(body)
  })
}

/** Returns the output of a program that has succeeded. */
export async function succeeds(running: Promise<Outcome>): Promise<string> {
  const { code, stdout, stderr } = await running
  if (code !== 0) throw new Error(`exit code ${code}: ${stderr}${stdout.slice(-1000)}`)
  return stdout
}
