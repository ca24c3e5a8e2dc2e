package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnOpenFileCountsOnceItIsDeleted(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "segment"))
	require.NoError(t, err)
	defer file.Close()
	holder := exec.Command("cat")
	holder.ExtraFiles = []*os.File{file, file}
	in, err := holder.StdinPipe()
	require.NoError(t, err)
	out, err := holder.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, holder.Start())
	defer holder.Wait()
	defer in.Close()
	// The echo shows that the program has closed its libraries.
	_, err = in.Write([]byte{1})
	require.NoError(t, err)
	_, err = out.Read(make([]byte, 1))
	require.NoError(t, err)

	before, err := countFiles(holder.Process.Pid)
	require.NoError(t, err)
	require.GreaterOrEqual(t, before, 3, "two pipes and the second descriptor of the file")
	require.NoError(t, os.Remove(file.Name()))
	after, err := countFiles(holder.Process.Pid)
	require.NoError(t, err)
	require.Equal(t, before+1, after)
}
