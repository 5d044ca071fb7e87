// The namespaces of one pod: its address, its volumes, and containers with a read-only root and without privileges.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { chmodSync, chownSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { launch, type Outcome, run } from '../../../scripts/kafka/process.ts'
import { API_PORT, type ControlPlane, HOST_ADDRESS, succeeds } from './control-plane.ts'
import type { Container, Pod, Projection, Texts, Volume } from './objects.ts'

/** What the Dockerfile sets. */
const IMAGE_VARIABLES = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  MOLDAU_IMAGE_HTTP_LISTENER: ':8080'
}

let sandboxes = 0

export class Sandbox {
  readonly address: string
  readonly #plane: ControlPlane
  readonly #scratch: string
  readonly #pod: Pod
  readonly #link: string
  /** Keeps the network namespace while no container runs. */
  #holder: ChildProcess | null = null

  constructor(plane: ControlPlane, scratch: string, pod: Pod) {
    this.#plane = plane
    this.#scratch = scratch
    this.#pod = pod
    const number = ++sandboxes
    this.address = `10.77.${1 + (number >> 7)}.${1 + (number & 127)}`
    this.#link = `pod${number}`
  }

  async connect(): Promise<void> {
    const holder = launch('unshare', ['--net', 'sh', '-c', 'echo; exec sleep infinity'])
    this.#holder = holder
    await new Promise(resolve => holder.stdout?.once('data', resolve))
    const script = `ip link add ${this.#link} type veth peer name eth0 netns ${holder.pid}
      ip link set ${this.#link} master bridge up
      nsenter -t ${holder.pid} -n sh -ec 'ip addr add ${this.address}/16 dev eth0; ip link set eth0 up; ip link set lo up'`
    await succeeds(run('sh', ['-ec', script]))
  }

  /** From now on, packets to the pod get no response, as if its node had lost power. */
  async disconnect(): Promise<void> {
    await run('ip', ['link', 'delete', this.#link])
  }

  close(): void {
    this.#holder?.kill('SIGKILL')
  }

  directoryOf(volume: Volume): string {
    const { namespace, uid } = this.#pod.metadata
    const claim = volume.persistentVolumeClaim?.claimName
    return claim ? join(this.#scratch, 'claims', namespace, claim) : join(this.#scratch, 'pods', uid, volume.name)
  }

  /** Writes the present content of the volumes. Rejects while a ConfigMap or a Secret is missing. */
  async fillVolumes(): Promise<void> {
    for (const volume of this.#pod.spec.volumes) {
      const directory = this.directoryOf(volume)
      mkdirSync(directory, { recursive: true })
      chownSync(directory, 0, this.#pod.spec.securityContext.fsGroup)
      chmodSync(directory, 0o2775)
      if (volume.persistentVolumeClaim) mkdirSync(join(directory, 'lost+found'), { recursive: true, mode: 0o700 })
      for (const projection of volume.projected?.sources ?? [volume]) {
        for (const [name, content] of await this.#filesOf(projection)) {
          writeFileSync(join(directory, '.new'), content)
          renameSync(join(directory, '.new'), join(directory, name))
        }
      }
    }
  }

  async #filesOf({ configMap, secret, serviceAccountToken }: Projection): Promise<[string, string | Buffer][]> {
    const base = `/api/v1/namespaces/${this.#pod.metadata.namespace}`
    if (serviceAccountToken) {
      const path = `${base}/serviceaccounts/${this.#pod.spec.serviceAccountName}/token`
      const { status } = await this.#plane.call<{ status: { token: string } }>('POST', path, { spec: {} })
      return [[serviceAccountToken.path, status.token]]
    }
    const source = configMap ?? secret
    if (source === undefined) return []
    const path = `${base}/${secret ? 'secrets' : 'configmaps'}/${source.name ?? source.secretName}`
    const found = await this.#plane.find<{ data: Texts }>(path)
    if (found === undefined && source.optional) return []
    assert(found, `${path} is missing`)
    const items = source.items ?? Object.keys(found.data).map(key => ({ key, path: key }))
    return items.map(each => [each.path, Buffer.from(found.data[each.key]!, secret ? 'base64' : 'utf8')])
  }

  /** The child is the parent of the container's process 1. */
  start(container: Container, output: string, command?: readonly string[]): ChildProcess {
    const variables = this.#variables(container)
    const expanded = container.command.map(word => word.replace(/\$\((\w+)\)/g, (all, name) => variables[name] ?? all))
    return launch('nsenter', this.#arguments(container, command ?? expanded), { output })
  }

  /** As kubectl exec. */
  exec(container: Container, command: readonly string[], input?: string): Promise<Outcome> {
    return run('nsenter', this.#arguments(container, command), { input })
  }

  #arguments(container: Container, command: readonly string[]): string[] {
    const root = join(this.#scratch, 'root')
    const { securityContext: user, volumes } = this.#pod.spec
    const mounts = container.volumeMounts.map(({ name, mountPath, readOnly }) => {
      mkdirSync(join(root, mountPath), { recursive: true })
      const directory = this.directoryOf(volumes.find(each => each.name === name)!)
      return `mount --bind ${readOnly ? '-o ro' : ''} ${directory} ${root}${mountPath}`
    })
    const script = [
      `echo ${this.#pod.metadata.name} > /proc/sys/kernel/hostname`,
      `mount -o remount,bind,ro ${root}; mount -t proc proc ${root}/proc; mount --rbind /dev ${root}/dev`,
      ...mounts,
      `exec chroot ${root} setpriv --reuid ${user.runAsUser} --regid ${user.runAsGroup} --groups ${user.fsGroup}` +
        ' --no-new-privs --bounding-set -all env -i "$@"'
    ]
    const variables = Object.entries(this.#variables(container)).map(([name, value]) => `${name}=${value}`)
    const unshare = ['unshare', '--mount', '--pid', '--uts', '--fork', 'sh', '-ec', script.join('\n'), 'sh']
    return ['-t', `${this.#holder?.pid}`, '-n', ...unshare, ...variables, ...command]
  }

  #variables({ env = [], resources }: Container): Texts {
    const { metadata, spec } = this.#pod
    const fields: Texts = {
      'metadata.name': metadata.name,
      'spec.nodeName': spec.nodeName!,
      'status.hostIP': HOST_ADDRESS
    }
    const own = env.map(({ name, value = '', valueFrom }) => {
      if (valueFrom === undefined) return [name, value]
      if (valueFrom.resourceFieldRef) {
        assert.deepEqual(valueFrom.resourceFieldRef, { resource: 'limits.memory', divisor: '1Mi' })
        const limit = resources.limits!.memory!
        return [name, `${Number.parseInt(limit, 10) * (limit.endsWith('Gi') ? 1024 : 1)}`]
      }
      const path = valueFrom.fieldRef?.fieldPath ?? ''
      const [, label] = /^metadata\.labels\['(.+)'\]$/.exec(path) ?? []
      return [name, label ? (metadata.labels?.[label] ?? '') : (fields[path] ?? assert.fail(`${name} is not played`))]
    })
    const api = { KUBERNETES_SERVICE_HOST: HOST_ADDRESS, KUBERNETES_SERVICE_PORT: `${API_PORT}` }
    return { ...IMAGE_VARIABLES, ...api, HOSTNAME: metadata.name, ...Object.fromEntries(own) }
  }
}

/** Sends a signal to process 1 of a container. Does nothing if the container has ended. */
export function signal(container: ChildProcess, name: NodeJS.Signals): void {
  if (container.exitCode !== null || container.signalCode !== null) return
  try {
    const first = Number(readFileSync(`/proc/${container.pid}/task/${container.pid}/children`, 'utf8'))
    process.kill(first > 0 ? first : container.pid!, name)
  } catch (error) {
    if (!['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}
