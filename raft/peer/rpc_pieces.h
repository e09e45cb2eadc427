/* Responses to RPC_CLIENT_REQUEST that are gathered from pieces, which saves a
 * copy of fetched records. Runs on the shard that serves the request. */
#ifndef RAFT_PEER_RPC_PIECES_H
#define RAFT_PEER_RPC_PIECES_H

#include "raft/peer/transport.h"

#define RPC_PIECES_MAX (ENV_IOV_MAX / 2 - 1)

/* Like rpc_respond with ERR_OK, but takes the response body in pieces. */
void rpc_respond_pieces(struct rpc_request *request,
                        const struct transport_piece *pieces, int n_pieces);

#endif
