// A request to the registry and its response, in the terms of Confluent's REST interface. They arrive over HTTP, in a
// tagged field of DescribeCluster, or from the broker itself.

export interface RegistryRequest {
  readonly method: string
  /** The path and the query, percent-encoded. */
  readonly url: string
  /** JSON, or empty. */
  readonly body: string
}

export interface RegistryResponse {
  readonly status: number
  /** JSON, except for the routes that return the bare text of a schema. */
  readonly body: string
}

export type CallRegistry = (request: RegistryRequest) => Promise<RegistryResponse>
