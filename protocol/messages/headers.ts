// The headers of requests and responses. frame.ts reads request headers without this schema, because the header version
// depends on the API.

import { i16, i32, message, text } from '../schema.ts'

/** The header of requests. Version 2 is flexible, but the client id keeps the format that it has in version 1. So
 *  brokers of any release can read the header of an ApiVersions request. */
export const requestHeader = message({
  name: 'RequestHeader',
  versions: [1, 2],
  flexibleFrom: 2,
  fields: {
    requestApiKey: i16,
    requestApiVersion: i16,
    correlationId: i32,
    clientId: text.orNull().neverCompact()
  }
})

/** The header of responses. ApiVersions always uses version 0, so that any client can read it. */
export const responseHeader = message({
  name: 'ResponseHeader',
  versions: [0, 1],
  flexibleFrom: 1,
  fields: {
    correlationId: i32
  }
})
