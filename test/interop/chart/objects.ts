// The fields of Kubernetes' objects that the suite reads.

export type Texts = Readonly<Record<string, string>>

export interface Metadata {
  readonly name: string
  readonly namespace: string
  readonly uid: string
}

export interface Pod {
  readonly metadata: Metadata
  readonly status: {
    readonly podIP?: string
    readonly containerStatuses?: readonly {
      readonly containerID: string
      readonly ready: boolean
      readonly restartCount: number
    }[]
  }
}

export interface Claim {
  readonly metadata: Metadata
  readonly spec: {
    readonly volumeName?: string
    readonly accessModes: readonly string[]
    readonly resources: { readonly requests: Texts }
  }
}

export interface Service {
  readonly spec: { readonly clusterIP: string }
}

export interface EndpointSlice {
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
