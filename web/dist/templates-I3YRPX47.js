import{a as o,b as r,c as m}from"./chunk-2NGQDXMY.js";import"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
