// A real control plane of Kubernetes: etcd, the API server, the controllers and the scheduler.
// It runs in a network namespace of its own, so its ports are fixed.
import type { ChildProcess } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { type RequestOptions, request } from 'node:https'
import { join } from 'node:path'
import { launch, type Outcome, run } from '../../../scripts/kafka/process.ts'
import { until } from '../frame/suite.ts'

/** The address of the bridge in machine.sh. */
export const HOST_ADDRESS = '10.77.0.1'
const API_PORT = 6443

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
        {
          name: 'own',
          cluster: { server: `https://${HOST_ADDRESS}:${API_PORT}`, 'certificate-authority': certificate }
        }
      ],
      users: [{ name: 'admin', user: { token: this.#token } }],
      contexts: [{ name: 'own', context: { cluster: 'own', user: 'admin' } }],
      'current-context': 'own'
    }
    writeFileSync(file('kubeconfig'), JSON.stringify(kubeconfig), { mode: 0o600 })
    const etcd = 'http://127.0.0.1:2379'
    this.begin('etcd', { 'data-dir': file('etcd'), 'listen-client-urls': etcd, 'advertise-client-urls': etcd })
    this.begin('kube-apiserver', {
      'etcd-servers': etcd,
      'cert-dir': this.#directory,
      'kubelet-preferred-address-types': 'InternalIP',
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
    const alone = { kubeconfig: file('kubeconfig'), 'leader-elect': 'false', 'secure-port': '0' }
    this.begin('kube-scheduler', alone)
    this.begin('kube-controller-manager', {
      ...alone,
      'root-ca-file': certificate,
      'flex-volume-plugin-dir': file('volume-plugins')
    })
  }

  begin(program: string, flags: Record<string, string>): ChildProcess {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
    return launch(program, args, { output: join(this.#directory, `${program}.log`) })
  }

  send(method: string, path: string, body?: unknown): Promise<{ status: number; text: string }> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const text = body === undefined ? '' : JSON.stringify(body)
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': type,
      'content-length': Buffer.byteLength(text)
    }
    return httpRequest({ host: HOST_ADDRESS, port: API_PORT, ca: this.#authority, method, path, headers }, text)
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
    return run(program, args, { env, input, limitMs: 330_000 })
  }
}

export function httpRequest(options: RequestOptions, body = ''): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const sent = request(options, response => {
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
