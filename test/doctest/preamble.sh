# What the examples of the documentation run in; see doc.go. DOC is a directory for notes, LINES_SHOWN how many lines the
# page shows of a stream.

curl() {
    code=0
    case " $* " in
    *" -N "*) stream "$@" || code=$? ;;
    *) command curl -sS -D "$DOC/head" "$@" >"$DOC/body" || code=$? ;;
    esac
    tr -d '\r' <"$DOC/body"
    case " $* " in
    *" -f "* | *" -sf "*) ;;
    *) sed -n 's/^HTTP[^ ]* \([45][0-9][0-9]\).*/\1/p' "$DOC/head" >>"$DOC/refused" ;;
    esac
    return $code
}

# stream reads until as much has come as is shown, and ends the stream then.
stream() {
    : >"$DOC/body"
    command curl -sS -D "$DOC/head" "$@" >"$DOC/body" &
    pid=$!
    while kill -0 $pid 2>/dev/null && [ "$(wc -l <"$DOC/body")" -lt "$LINES_SHOWN" ]; do sleep 0.02; done
    kill $pid 2>/dev/null || true
    wait $pid 2>/dev/null || true # some shells print "Terminated"
    head -n "$LINES_SHOWN" "$DOC/body" >"$DOC/shown"
    mv "$DOC/shown" "$DOC/body"
    [ -s "$DOC/body" ]
}

