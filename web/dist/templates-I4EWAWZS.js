import{a as o,b as r,c as m}from"./chunk-MBG6FU4W.js";import"./chunk-RSXD3LAN.js";import"./chunk-FLANUGDH.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
