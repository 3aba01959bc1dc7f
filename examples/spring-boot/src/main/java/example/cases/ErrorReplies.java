package example.cases;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.TypeMismatchException;
import org.springframework.web.ErrorResponse;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.RestControllerAdvice;

/** Sends every error with HTTP 200 and its code in the body, as many Chinese applications do. */
@RestControllerAdvice
class ErrorReplies {
    private static final Logger LOG = LoggerFactory.getLogger(ErrorReplies.class);

    @ExceptionHandler
    Reply describeError(Exception error) {
        if (error instanceof ErrorResponse refusal) {
            return new Reply(refusal.getStatusCode().value(), refusal.getBody().getDetail(), null);
        }
        if (error instanceof TypeMismatchException) {
            return new Reply(400, "参数有误 Invalid parameter", null);
        }
        LOG.error("A request failed: {}", error.toString());
        return new Reply(500, "系统错误 Internal error", null);
    }
}
