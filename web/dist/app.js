import"./chunk-FLANUGDH.js";
