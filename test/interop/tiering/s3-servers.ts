// Starts MinIO or SeaweedFS on loopback, with fixed keys and one bucket, and without their reports to their makers.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import aws4 from 'aws4'
import { end, launch, which } from '../../../scripts/kafka/process.ts'
import { TEST_KEYS } from '../../harness/mock-s3.ts'
import { freePorts } from '../../harness/ports.ts'
import { missingTool } from '../../missing-tools.ts'
import { until } from '../frame/suite.ts'

export type ServerKind = 'minio' | 'seaweedfs'

const BUCKET = 'bucket'
/** Each has two ports. */
const SEAWEED_PARTS = ['s3', 'master', 'volume', 'filer']
const PROGRAMS = {
  minio: { program: 'minio', condaPackage: 'minio-server' },
  seaweedfs: { program: 'weed', condaPackage: 'seaweedfs' }
}

/** The reason to skip the checks with this server; null if it is installed. */
export function missingServer(kind: ServerKind): string | null {
  const { program, condaPackage } = PROGRAMS[kind]
  return which(program) === undefined ? missingTool(program, `conda-forge: ${condaPackage}`) : null
}

export class S3Server {
  readonly kind: ServerKind
  readonly #folder: string
  readonly #ports: readonly number[]
  #process: ChildProcess | null = null
  #ended: Promise<unknown> = Promise.resolve()

  private constructor(kind: ServerKind, folder: string, ports: readonly number[]) {
    this.kind = kind
    this.#folder = folder
    this.#ports = ports
  }

  /** `folder` is created. The caller ends the server with `kill`. */
  static async start(kind: ServerKind, folder: string): Promise<S3Server> {
    mkdirSync(join(folder, 'data'), { recursive: true })
    const server = new S3Server(kind, folder, await freePorts(kind === 'minio' ? 1 : 8))
    await server.restart()
    return server
  }

  /** The value for moldau.remote.store. */
  url(prefix: string): string {
    return `s3://${BUCKET}/${prefix}?endpoint=http://127.0.0.1:${this.#ports[0]}`
  }

  /** The settings of a broker that uses this server. */
  settings(prefix: string): Record<string, string> {
    return {
      'moldau.remote.store': this.url(prefix),
      'moldau.remote.store.access.key.id': TEST_KEYS.accessKeyId,
      'moldau.remote.store.secret.access.key': TEST_KEYS.secretAccessKey
    }
  }

  /** Starts the server on its ports and data. Resolves when it stores and returns an object. */
  async restart(): Promise<void> {
    const output = join(this.#folder, 'server.out')
    const { args, env } = this.kind === 'minio' ? this.#minio() : this.#seaweed()
    const child = launch(PROGRAMS[this.kind].program, args, { env, output, cwd: this.#folder })
    this.#process = child
    this.#ended = once(child, 'exit')
    await until(`${this.kind} is ready`, 120_000, async () => {
      if (child.exitCode !== null)
        throw new Error(`${this.kind} has ended:\n${readFileSync(output, 'utf8').slice(-3000)}`)
      return (await this.#isReady().catch(() => false)) || undefined
    })
  }

  /** kill -9 */
  async kill(): Promise<void> {
    if (this.#process !== null) end(this.#process)
    await this.#ended
    if (this.kind === 'minio') return
    // No option moves these sockets.
    for (const [index, part] of SEAWEED_PARTS.entries())
      rmSync(`/tmp/seaweedfs-${part}-grpc-${this.#ports[2 * index + 1]}.sock`, { force: true })
  }

  /** A signed request. `path` is a key with its prefix, or a query for the bucket. */
  async request(method: string, path: string, body?: Buffer): Promise<{ status: number; body: Buffer }> {
    const host = `127.0.0.1:${this.#ports[0]}`
    const request = { host, method, path: `/${BUCKET}/${path}`, service: 's3', region: 'us-east-1', body: body ?? '' }
    const headers = aws4.sign(
      { ...request, headers: { 'Content-Type': 'application/octet-stream' } },
      TEST_KEYS
    ).headers
    const response = await fetch(`http://${host}${request.path}`, {
      method,
      headers: headers as Record<string, string>,
      body: body ? new Uint8Array(body) : null,
      signal: AbortSignal.timeout(10_000)
    })
    return { status: response.status, body: Buffer.from(await response.arrayBuffer()) }
  }

  async #isReady(): Promise<boolean> {
    if ((await this.request('HEAD', '')).status !== 200) await this.request('PUT', '')
    // SeaweedFS may take one write, and then let the next wait until it has run for 15 s.
    for (const key of ['ready-1', 'ready-2']) {
      if ((await this.request('PUT', key, Buffer.from(key))).status !== 200) return false
    }
    return (await this.request('GET', 'ready-1')).body.toString() === 'ready-1'
  }

  #minio() {
    const args = ['server', 'data', '--address', `127.0.0.1:${this.#ports[0]}`, '--certs-dir', 'certs', '--quiet']
    const quiet = { MINIO_UPDATE: 'off', MINIO_CALLHOME_ENABLE: 'off', MINIO_BROWSER: 'off' }
    return {
      args,
      env: { ...quiet, MINIO_ROOT_USER: TEST_KEYS.accessKeyId, MINIO_ROOT_PASSWORD: TEST_KEYS.secretAccessKey }
    }
  }

  #seaweed() {
    const ports = SEAWEED_PARTS.flatMap((part, index) => [
      `-${part}.port=${this.#ports[2 * index]}`,
      `-${part}.port.grpc=${this.#ports[2 * index + 1]}`
    ])
    const args = [
      'server',
      `-dir=${join(this.#folder, 'data')}`,
      '-ip=127.0.0.1',
      '-ip.bind=127.0.0.1',
      '-master.telemetry=false',
      '-master.volumeSizeLimitMB=64',
      '-volume.max=100',
      '-volume.preStopSeconds=0',
      '-s3',
      '-s3.port.iceberg=0',
      '-filer.localSocket=filer.sock',
      '-s3.localSocket=s3.sock',
      ...ports
    ]
    const keys = { AWS_ACCESS_KEY_ID: TEST_KEYS.accessKeyId, AWS_SECRET_ACCESS_KEY: TEST_KEYS.secretAccessKey }
    // A new server takes seconds for each volume, and would make seven at once.
    return { args, env: { ...keys, WEED_MASTER_VOLUME_GROWTH_COPY_1: '1' } }
  }
}
