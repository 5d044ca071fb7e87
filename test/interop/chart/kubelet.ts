// Stands in for the scheduler and the kubelets of three nodes in three zones. Runs the pods that the real controllers
// create, and reports their state. Until a pod is ready, it is probed more often than it asks for.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { type ControlPlane, HOST_ADDRESS, httpRequest } from './control-plane.ts'
import type { Container, Pod, Probe } from './objects.ts'
import { Sandbox, signal } from './sandbox.ts'
import { Services } from './services.ts'

export const ZONES = ['zone-a', 'zone-b', 'zone-c']
/** Pods in this namespace are never started. */
export const UNPLAYED = 'unplayed'
const POLL_MS = 200

interface Running {
  pod: Pod
  readonly sandbox: Sandbox
  process: ChildProcess | null
  isLost: boolean
}

export class Kubelet {
  readonly services: Services
  /** The pods that are not scheduled for now, as NAMESPACE/NAME. */
  readonly held = new Set<string>()
  /** What must not happen in any scene, such as a node that ends by itself. */
  readonly troubles: string[] = []
  readonly #plane: ControlPlane
  readonly #scratch: string
  readonly #running = new Map<string, Running>()
  readonly #logs = new Set<string>()

  constructor(plane: ControlPlane, scratch: string) {
    this.#plane = plane
    this.#scratch = scratch
    this.services = new Services(plane)
  }

  async start(): Promise<void> {
    for (const zone of ZONES) {
      const metadata = { name: `node-in-${zone}`, labels: { 'topology.kubernetes.io/zone': zone } }
      await this.#plane.call('POST', '/api/v1/nodes', { metadata })
    }
    void (async () => {
      for (; ; await pause(POLL_MS)) await this.#look().catch(error => this.troubles.push(String(error)))
    })()
  }

  /** The pod of this name that runs at present. */
  find(key: string): Pick<Running, 'pod' | 'sandbox'> | undefined {
    return [...this.#running.values()].findLast(each => keyOf(each.pod) === key && each.process !== null)
  }

  /** Ends a pod as the loss of its node does, and lets the StatefulSet replace it. */
  async lose(key: string, { withVolume = false } = {}): Promise<void> {
    const running = this.find(key) as Running
    const { pod, sandbox, process } = running
    running.isLost = true
    await sandbox.disconnect()
    const ended = once(process!, 'exit')
    signal(process!, 'SIGKILL')
    await ended
    const claim = pod.spec.volumes.find(each => each.persistentVolumeClaim)!
    if (withVolume) rmSync(sandbox.directoryOf(claim), { recursive: true })
    await this.#remove(running)
  }

  /** The output of all pods that have had this name. The pods of a job have its name. */
  logOf(key: string): string {
    return existsSync(this.#logFile(key)) ? readFileSync(this.#logFile(key), 'utf8') : ''
  }

  lastLines(namespace: string): string {
    const keys = [...this.#logs].filter(each => each.startsWith(`${namespace}/`))
    const tail = (key: string): string[] => this.logOf(key).trimEnd().split('\n').slice(-4)
    return keys.map(key => [`${key}:`, ...tail(key).map(line => line.slice(0, 240))].join('\n  ')).join('\n')
  }

  #logFile(key: string): string {
    return join(this.#scratch, `${key.replace('/', '.')}.log`)
  }

  async #look(): Promise<void> {
    await this.services.refresh()
    for (const pod of await this.#plane.list<Pod>(`/api/v1/pods?fieldSelector=metadata.namespace!=${UNPLAYED}`)) {
      const known = this.#running.get(pod.metadata.uid)
      if (known) known.pod = pod
      else if (pod.spec.nodeName) {
        const running = { pod, sandbox: new Sandbox(this.#plane, this.#scratch, pod), process: null, isLost: false }
        this.#running.set(pod.metadata.uid, running)
        this.#play(running).catch(error => this.troubles.push(`${keyOf(pod)}: ${error.stack}`))
      } else if (!this.held.has(keyOf(pod))) {
        const zone = ZONES[Number(pod.metadata.labels?.['apps.kubernetes.io/pod-index'] ?? 0) % ZONES.length]
        const { name, uid } = pod.metadata
        await this.#plane.send('POST', `${pathOf(pod)}/binding`, {
          metadata: { name, uid },
          target: { name: `node-in-${zone}` }
        })
      }
    }
  }

  async #play(running: Running): Promise<void> {
    const { pod, sandbox } = running
    const key = keyOf(pod)
    const output = this.#logFile(key)
    this.#logs.add(key)
    await sandbox.fillVolumes()
    await sandbox.connect()
    await this.#report(running, 'Pending', false)
    for (const container of pod.spec.initContainers ?? []) {
      const [code] = await once(sandbox.start(container, output), 'exit')
      if (code !== 0) throw new Error(`the container ${container.name} ended with ${code}`)
    }
    const container = pod.spec.containers[0]!
    const process = sandbox.start(container, output)
    const ended = once(process, 'exit')
    running.process = process
    await this.#report(running, 'Running', false)
    if (pod.spec.restartPolicy === 'Never') {
      const [code, signalName] = await ended
      appendFileSync(output, `${pod.metadata.name} has ended with ${code ?? signalName}\n`)
      await this.#report(running, code === 0 ? 'Succeeded' : 'Failed', false)
      return await this.#close(running)
    }
    await this.#probeUntilDeleted(running, container, process)
    if (running.isLost) return
    if (container.lifecycle)
      await once(sandbox.start(container, output, container.lifecycle.preStop.exec.command), 'exit')
    signal(process, 'SIGTERM')
    const [code] = await ended
    if (code !== 0) this.troubles.push(`${key} ended with ${code} after SIGTERM`)
    await this.#remove(running)
  }

  async #probeUntilDeleted(running: Running, container: Container, process: ChildProcess): Promise<void> {
    const passes = async ({ httpGet, timeoutSeconds }: Probe): Promise<boolean> => {
      const port = container.ports?.find(each => each.name === httpGet.port)?.containerPort
      const target = {
        protocol: `${httpGet.scheme.toLowerCase()}:`,
        host: running.sandbox.address,
        port,
        path: httpGet.path
      }
      // A kubelet checks no certificate.
      const sent = httpRequest({ ...target, rejectUnauthorized: false, timeout: timeoutSeconds * 1000 })
      return (await sent.catch(() => null))?.status === 200
    }
    let hasStarted = false
    let wasReady = false
    let nextMs = 0
    for (; !running.pod.metadata.deletionTimestamp && !running.isLost; await pause(POLL_MS)) {
      if (process.exitCode !== null) throw new Error(`the node ended by itself with ${process.exitCode}`)
      if (wasReady && performance.now() < nextMs) continue
      nextMs = performance.now() + container.readinessProbe!.periodSeconds * 1000
      hasStarted ||= (await passes(container.startupProbe!)) && (await passes(container.livenessProbe!))
      const isReady: boolean = hasStarted && (await passes(container.readinessProbe!))
      if (isReady !== wasReady) await this.#report(running, 'Running', isReady)
      wasReady = isReady
    }
  }

  async #report({ pod, sandbox: { address } }: Running, phase: string, isReady: boolean): Promise<void> {
    const conditions = [
      { type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: new Date().toISOString() }
    ]
    const status = { phase, conditions, podIP: address, podIPs: [{ ip: address }], hostIP: HOST_ADDRESS }
    // With the uid, a late report cannot reach the next pod of this name.
    await this.#plane.send('PATCH', `${pathOf(pod)}/status`, { metadata: { uid: pod.metadata.uid }, status })
  }

  async #close(running: Running): Promise<void> {
    running.process = null
    await running.sandbox.disconnect()
    running.sandbox.close()
  }

  async #remove(running: Running): Promise<void> {
    await this.#close(running)
    const { pod } = running
    await this.#plane.send('DELETE', pathOf(pod), { gracePeriodSeconds: 0, preconditions: { uid: pod.metadata.uid } })
  }
}

const keyOf = ({ metadata }: Pod): string => `${metadata.namespace}/${metadata.labels?.['job-name'] ?? metadata.name}`
const pathOf = ({ metadata }: Pod): string => `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`
