import{a as o,b as r,c as m}from"./chunk-ZUUHOH5H.js";import"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
