// ApiVersions, API key 18. Version 3 adds client software and features (KIP-511, KIP-584), version 4 allows features
// whose lowest version is 0, version 5 adds the id of the intended broker (KIP-1242). The response header is always
// version 0.

import { api, array, bool, i16, i32, i64, text } from '../schema.ts'

/** Lists the APIs and versions that the broker supports. */
export const apiVersions = api({
  key: 18,
  name: 'ApiVersions',
  versions: [0, 5],
  flexibleFrom: 3,
  listeners: ['broker', 'controller'],
  request: {
    clientSoftwareName: text.since(3),
    clientSoftwareVersion: text.since(3),
    clusterId: text.since(5).orNull().default(null),
    nodeId: i32.since(5).default(-1),
    /** moldau's own: a fetch that waits on this connection is answered at once. */
    endsWaits: bool.tag(1000, 3)
  },
  response: {
    errorCode: i16,
    apiKeys: array({
      apiKey: i16,
      minVersion: i16,
      maxVersion: i16
    }),
    throttleTimeMs: i32.since(1),
    supportedFeatures: array({
      name: text,
      minVersion: i16,
      maxVersion: i16
    }).tag(0, 3),
    finalizedFeaturesEpoch: i64.tag(1, 3).default(-1),
    finalizedFeatures: array({
      name: text,
      maxVersionLevel: i16,
      minVersionLevel: i16
    }).tag(2, 3),
    zkMigrationReady: bool.tag(3, 3)
  }
})
