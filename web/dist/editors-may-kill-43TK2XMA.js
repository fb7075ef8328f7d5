import{a as o}from"./chunk-NWO6ZB5J.js";import"./chunk-NAWUPSSB.js";import"./chunk-VCKTUASZ.js";export{o as letEditorsKill};
