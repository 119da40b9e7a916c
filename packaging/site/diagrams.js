// This script draws the code blocks in the language mermaid. That library is large, so only their pages load it.
(() => {
  const blocks = [...document.querySelectorAll('code.language-mermaid')];
  if (blocks.length === 0) return;

  async function draw() {
    mermaid.initialize({startOnLoad: false, theme: 'neutral'});
    for (const [i, block] of blocks.entries()) {
      const {svg} = await mermaid.render(`diagram-${i}`, block.textContent);
      const diagram = document.createElement('div');
      diagram.className = 'diagram';
      diagram.innerHTML = svg;
      block.parentElement.replaceWith(diagram);
    }

    // A diagram is not as high as its source, so the section that a link names has moved.
    document.querySelector(':target')?.scrollIntoView();
  }

  const library = document.createElement('script');
  library.src = new URL('mermaid/mermaid.min.js', document.currentScript.src);
  library.onload = draw;
  document.head.append(library);
})();
