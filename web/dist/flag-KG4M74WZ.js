import{Eb as o}from"./chunk-NAWUPSSB.js";import"./chunk-VCKTUASZ.js";export{o as Flag};
