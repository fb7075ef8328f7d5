import{a as o,b as r,c as m}from"./chunk-QISRR2TB.js";import"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
