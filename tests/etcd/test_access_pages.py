"""The commands of access.md and kubernetes.md in docs/etcd."""

from access_case import DENIED
from etcd_api import Code
from foreign_pki import APISERVER
from pages_case import PagesCase


class AccessPagesTest(PagesCase):
    def test_certificates_passwords_and_rights_on_keys_outlast_a_restore(self):
        self.follow("start.md", "Kubernetes")
        self.assertIn("OK\n/shop/open\nyes\n", self.type(*self.commands("access.md", "Passwords")))
        files = self.home / "tls/user-apiserver"
        login = {"authority": files / "ca.crt", "tls_dir": files}
        self.back_up_and_restore(lambda: self.connect(**login).Put(key=b"/shop/open", value=b"lost"))
        self.assertEqual(self.connect(**login).get(b"/shop/open"), b"yes")
        shop = self.connect(authority=files / "ca.crt")
        token = [("token", shop.Authenticate(name="shop", password=(self.home / "password").read_text().strip()).token)]
        shop.Put(key=b"/shop/x", lease=shop.LeaseGrant(TTL=60, metadata=token).ID, metadata=token)
        self.assert_fails(Code.PERMISSION_DENIED, DENIED, shop.Range, key=b"/registry", metadata=token)

    def test_keep_kubeadms_certificates(self):
        self.pki.by_openssl()
        self.assertIn("is healthy", self.follow("kubernetes.md", "Keep kubeadm's certificates"))
        client = self.connect(self.nodes[3], **self.pki.login(APISERVER))
        client.Compact(revision=client.Put(key=b"k").header.revision)
