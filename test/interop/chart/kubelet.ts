// The node of the cluster: a real kubelet with containerd and kube-proxy, and local volumes for all claims.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { run } from '../../../scripts/kafka/process.ts'
import { until } from '../frame/suite.ts'
import { type ControlPlane, HOST_ADDRESS, succeeds } from './control-plane.ts'
import type { Claim, Pod } from './objects.ts'

export const ZONE = 'zone-a'
const POD_ADDRESSES = '10.77.0.0/16'
const START_MS = 120_000
const POLL_MS = 1000

const NETWORK = {
  cniVersion: '0.4.0',
  name: 'chart',
  type: 'bridge',
  isDefaultGateway: true,
  ipam: { type: 'host-local', ranges: [[{ subnet: POD_ADDRESSES, gateway: HOST_ADDRESS }]] }
}

/** In a user namespace, the runtime can neither create control groups, nor load profiles, nor lower a process's OOM score. */
const RUNTIME = {
  disable_cgroup: true,
  disable_apparmor: true,
  restrict_oom_score_adj: true,
  sandbox_image: 'pause:test',
  'cni.bin_dir': '/mnt/containerd/usr/lib/cni',
  'cni.conf_dir': '/run/networks'
}

const KUBELET = {
  kind: 'KubeletConfiguration',
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  // The quota of a pod's temporary files needs a block device.
  localStorageCapacityIsolation: false
}

const KUBELET_FLAGS = {
  'feature-gates': 'KubeletInUserNamespace=true',
  'cgroups-per-qos': 'false',
  'enforce-node-allocatable': '',
  'eviction-hard': '',
  'fail-swap-on': 'false',
  'make-iptables-util-chains': 'false',
  'volume-plugin-dir': '/run/volume-plugins',
  // Only the processes of this test can reach its port.
  'anonymous-auth': 'true',
  'authorization-mode': 'AlwaysAllow',
  // How soon a changed Secret reaches the pods.
  'sync-frequency': '10s',
  'cluster-dns': HOST_ADDRESS,
  'cluster-domain': 'cluster.local',
  'node-ip': HOST_ADDRESS,
  'node-labels': `topology.kubernetes.io/zone=${ZONE}`
}

/** With the zeros, it leaves the kernel's settings alone. */
const PROXY_FLAGS = {
  'proxy-mode': 'nftables',
  'masquerade-all': 'true',
  'conntrack-max-per-core': '0',
  'conntrack-tcp-timeout-close-wait': '0',
  'conntrack-tcp-timeout-established': '0'
}

export class Kubelet {
  /** The names of the claims that get no volume for the present, so that their pods cannot start. */
  readonly held = new Set<string>()
  /** The directory of each claim, by namespace and name. */
  readonly #volumes = new Map<string, string>()
  readonly #plane: ControlPlane
  readonly #scratch: string

  constructor(plane: ControlPlane, scratch: string) {
    this.#plane = plane
    this.#scratch = scratch
  }

  async start(): Promise<void> {
    const plane = this.#plane
    const file = (name: string): string => join(this.#scratch, name)
    mkdirSync(RUNTIME['cni.conf_dir'])
    writeFileSync(join(RUNTIME['cni.conf_dir'], 'chart.conf'), JSON.stringify(NETWORK))
    const lines = Object.entries(RUNTIME).map(
      ([key, value]) => `plugins."io.containerd.grpc.v1.cri".${key} = ${JSON.stringify(value)}\n`
    )
    writeFileSync(file('runtime.toml'), `version = 2\n${lines.join('')}`)
    plane.begin('containerd', { config: file('runtime.toml') })
    await until('containerd responds', START_MS, () => runtime('version').catch(() => undefined))
    await runtime('images', 'import', '/mnt/images.tar')
    writeFileSync(file('kubelet.json'), JSON.stringify(KUBELET))
    const kubeconfig = file('kubeconfig')
    const kubelet = plane.begin('kubelet', { ...KUBELET_FLAGS, kubeconfig, config: file('kubelet.json') })
    await until('the node is registered', START_MS, () => {
      if (kubelet.exitCode !== null) throw new Error(readFileSync(file('kubelet.log'), 'utf8').slice(-3000))
      return plane.find(`/api/v1/nodes/${hostname()}`)
    })
    plane.begin('kube-proxy', { ...PROXY_FLAGS, kubeconfig })
    void (async () => {
      for (; ; await pause(POLL_MS)) await this.#provideVolumes().catch(error => console.log(`# ${error}`))
    })()
  }

  /** No new pod is scheduled during `work`. */
  async whileCordoned(work: () => Promise<unknown>): Promise<void> {
    await succeeds(this.#plane.tool('kubectl', ['cordon', hostname()]))
    await work()
    await succeeds(this.#plane.tool('kubectl', ['uncordon', hostname()]))
  }

  async kill({ status }: Pod): Promise<void> {
    const id = new URL(status.containerStatuses![0]!.containerID).host
    await runtime('tasks', 'kill', '--signal', 'SIGKILL', id)
  }

  eraseVolume({ metadata }: Pod): void {
    rmSync(join(this.#volumes.get(`${metadata.namespace}.data-${metadata.name}`)!, 'log'), { recursive: true })
  }

  async #provideVolumes(): Promise<void> {
    for (const { metadata, spec } of await this.#plane.list<Claim>('/api/v1/persistentvolumeclaims')) {
      const { namespace, name, uid } = metadata
      if (spec.volumeName !== undefined || this.held.has(name)) continue
      const path = join(this.#scratch, uid)
      this.#volumes.set(`${namespace}.${name}`, path)
      mkdirSync(join(path, 'lost+found'), { recursive: true })
      const inZone = { key: 'topology.kubernetes.io/zone', operator: 'In', values: [ZONE] }
      await this.#plane.send('POST', '/api/v1/persistentvolumes', {
        metadata: { name: uid },
        spec: {
          claimRef: { namespace, name, uid },
          accessModes: spec.accessModes,
          capacity: spec.resources.requests,
          local: { path },
          nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [inZone] }] } }
        }
      })
    }
  }
}

function runtime(...args: string[]): Promise<string> {
  return succeeds(run('ctr', ['--namespace', 'k8s.io', ...args], { limitMs: START_MS }))
}
