// The fields of Kubernetes' objects that the suite reads.

export type Texts = Readonly<Record<string, string>>

export interface Metadata {
  readonly name: string
  readonly namespace: string
  readonly uid: string
  readonly labels?: Texts
  readonly deletionTimestamp?: string
}

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme: string }
  readonly periodSeconds: number
  readonly timeoutSeconds: number
}

export interface Container {
  readonly name: string
  readonly command: readonly string[]
  readonly env?: readonly {
    readonly name: string
    readonly value?: string
    readonly valueFrom?: {
      readonly fieldRef?: { readonly fieldPath: string }
      readonly resourceFieldRef?: { readonly resource: string; readonly divisor: string }
    }
  }[]
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[]
  readonly resources: { readonly limits?: Texts }
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string; readonly readOnly?: boolean }[]
  readonly startupProbe?: Probe
  readonly livenessProbe?: Probe
  readonly readinessProbe?: Probe
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } }
}

export interface Source {
  readonly name?: string
  readonly secretName?: string
  readonly optional?: boolean
  readonly items?: readonly { readonly key: string; readonly path: string }[]
}

export interface Projection {
  readonly configMap?: Source
  readonly secret?: Source
  readonly serviceAccountToken?: { readonly path: string }
}

export interface Volume extends Projection {
  readonly name: string
  readonly persistentVolumeClaim?: { readonly claimName: string }
  readonly projected?: { readonly sources: readonly Projection[] }
}

export interface Pod {
  readonly metadata: Metadata
  readonly spec: {
    readonly nodeName?: string
    readonly serviceAccountName: string
    readonly restartPolicy: string
    readonly securityContext: Readonly<Record<'runAsUser' | 'runAsGroup' | 'fsGroup', number>>
    readonly initContainers?: readonly Container[]
    readonly containers: readonly Container[]
    readonly volumes: readonly Volume[]
  }
  readonly status: { readonly podIP?: string; readonly conditions?: readonly { type: string; status: string }[] }
}

export interface Service {
  readonly metadata: Metadata
  readonly spec: { readonly ports: readonly { readonly name: string; readonly nodePort?: number }[] }
}

export interface EndpointSlice {
  readonly metadata: Metadata
  readonly ports: readonly { readonly name: string; readonly port: number }[] | null
  readonly endpoints:
    | readonly {
        readonly addresses: readonly string[]
        readonly hostname?: string
        readonly conditions: { readonly ready: boolean }
      }[]
    | null
}

export interface StatefulSet {
  readonly metadata: Metadata & { readonly generation: number }
  readonly spec: { readonly replicas: number }
  readonly status: Partial<Record<'observedGeneration' | 'replicas' | 'readyReplicas' | 'updatedReplicas', number>>
}
