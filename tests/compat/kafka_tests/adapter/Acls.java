package flotilla;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;

/** Lists, creates and deletes ACLs for tests that call a server's authorizer directly. */
record Acls(Broker broker) {
    Authorizer asAuthorizer() {
        return Stub.of(Authorizer.class, (name, args) -> switch (name) {
            case "acls" -> describe((AclBindingFilter) args[0]);
            case "createAcls" -> create((List<?>) args[1]);
            case "deleteAcls" -> delete((List<?>) args[1]);
            default -> null;
        });
    }

    private List<AclBinding> describe(AclBindingFilter filter) {
        DescribeAclsResponse response = broker.send(new DescribeAclsRequest.Builder(filter));
        return DescribeAclsResponse.aclBindings(response.acls());
    }

    private List<CompletableFuture<AclCreateResult>> create(List<?> bindings) {
        CreateAclsRequestData request = new CreateAclsRequestData();
        bindings.forEach(binding -> request.creations().add(CreateAclsRequest.aclCreation((AclBinding) binding)));
        List<CompletableFuture<AclCreateResult>> results = new ArrayList<>();
        for (var result : broker.<CreateAclsResponse>send(new CreateAclsRequest.Builder(request)).results()) {
            Errors error = Errors.forCode(result.errorCode());
            results.add(CompletableFuture.completedFuture(error == Errors.NONE
                ? AclCreateResult.SUCCESS
                : new AclCreateResult(error.exception(result.errorMessage()))));
        }
        return results;
    }

    private List<CompletableFuture<AclDeleteResult>> delete(List<?> filters) {
        DeleteAclsRequestData request = new DeleteAclsRequestData();
        filters.forEach(filter -> request.filters().add(DeleteAclsRequest.deleteAclsFilter((AclBindingFilter) filter)));
        List<CompletableFuture<AclDeleteResult>> results = new ArrayList<>();
        for (var result : broker.<DeleteAclsResponse>send(new DeleteAclsRequest.Builder(request)).filterResults()) {
            Errors error = Errors.forCode(result.errorCode());
            results.add(CompletableFuture.completedFuture(error == Errors.NONE
                ? new AclDeleteResult(List.of())
                : new AclDeleteResult(error.exception(result.errorMessage()))));
        }
        return results;
    }
}
